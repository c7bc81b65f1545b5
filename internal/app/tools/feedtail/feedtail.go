// Package feedtail is "redoubt feed tail". It prints the records of package follow as lines of JSON, and keeps the
// position in a file.
//
// The position is saved only after its lines have been written. So a run that is killed may repeat its last batches
// when it resumes, but never leaves one out. A consumer that stores the position with its data repeats nothing.
package feedtail

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/redoubtdb/redoubt/internal/app/tools/feedtail/follow"
	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
	"github.com/redoubtdb/redoubt/internal/base/text/textfile"
)

// Run prints a feed to out. It sets Resume and Deliver of c. resumeFile is optional, and need not exist.
func Run(ctx context.Context, c follow.Config, resumeFile string, out io.Writer) (err error) {
	if resumeFile != "" {
		if c.Resume, err = load(resumeFile, c.Feed); err != nil {
			return err
		}
	}
	if err := endTornLine(out); err != nil {
		return fmt.Errorf("mend the last line of the output: %w", err)
	}
	c.Deliver = func(records []follow.Record, position follow.Position) error {
		if err := printLines(out, records); err != nil || resumeFile == "" {
			return err
		}
		if err := syncIfFile(out); err != nil {
			return err
		}
		return save(resumeFile, saved{c.Feed, position})
	}
	err = follow.Run(ctx, c)
	if !errors.Is(err, follow.ErrGap) {
		return err
	}
	if resumeFile == "" {
		return fmt.Errorf("%w. Records were missed: empty your copy, and start again with --from scan or copy", err)
	}
	return fmt.Errorf("%w. Records were missed: empty your copy, delete %s, and start again with --from scan or copy", err, resumeFile)
}

// syncIfFile keeps a power cut from losing lines that the saved position has passed.
func syncIfFile(out io.Writer) error {
	if f, _ := regularFile(out); f != nil {
		return f.Sync()
	}
	return nil
}

// saved is the content of the file, in JSON.
type saved struct {
	Feed string `json:"feed"`
	follow.Position
}

const fileBytesMax = 1 << 20 // about 15,000 shards

// load returns the zero Position if the file is missing or empty.
func load(path, feed string) (none follow.Position, _ error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return none, nil
	}
	if err != nil {
		return none, err
	}
	defer f.Close()
	if stat, err := f.Stat(); err == nil && !stat.Mode().IsRegular() {
		return none, fmt.Errorf("%s is not a regular file", path)
	}
	text, err := io.ReadAll(io.LimitReader(f, fileBytesMax))
	text = bytes.TrimSpace(textfile.Decode(text))
	if err != nil || len(text) == 0 {
		return none, err
	}
	var s saved
	if err := json.Unmarshal(text, &s); err != nil {
		return none, fmt.Errorf("%s is not a position of feed tail: %w", path, err)
	}
	switch {
	case s.Feed == "" || len(s.After) == 0:
		return none, fmt.Errorf("%s is not a position of feed tail", path)
	case s.Feed != feed:
		return none, fmt.Errorf("%s is a position in feed %q, not in %q", path, s.Feed, feed)
	}
	return s.Position, nil
}

func save(path string, s saved) error {
	if err := atomicfile.Write(path, func(f *os.File) error { return json.NewEncoder(f).Encode(s) }); err != nil {
		return fmt.Errorf("save the position in %s: %w", path, err)
	}
	return nil
}
