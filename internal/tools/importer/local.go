package importer

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"regexp"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// StandardInput stands for the standard input where a path is expected.
const StandardInput = stdinName

// NormalizeSource turns host:port into a URL, unless a file has that name.
func NormalizeSource(text string) string { return normalizeSource(text) }

// IsAppendOnlyDir reports whether a folder has the manifest of append-only files.
func IsAppendOnlyDir(dir string) bool {
	_, err := findManifest(dir)
	return err == nil
}

// MarkerIDFields are those of the import's own key, of which at least one begins with the id of a process.
var MarkerIDFields = []string{"owner", "request"}

var markerID = regexp.MustCompile(`^[A-Z2-7]{26,}( |$)`) // as from rand.Text

// HasMarkerID reports whether the value of one of MarkerIDFields was written by an import.
func HasMarkerID(value string) bool { return markerID.MatchString(value) }

// LocalReader reads the files that an import takes, for the tools that send them to no cluster.
type LocalReader struct {
	UI *terminal.UI
	// Read gets the keys as an RDB file. An append-only file is replayed in memory first.
	Read func(io.Reader) error
	// OnUnsupported gets the keys that the replay has left out, and OnGap whatever else it could not apply.
	OnUnsupported func(db int, key []byte, what string)
	OnGap         func(text string)
}

// ReadPath takes a file, an appendonlydir or StandardInput.
func (l LocalReader) ReadPath(ctx context.Context, path string) error {
	in, err := openDump(path)
	if err != nil {
		return err
	}
	defer in.Close()
	l.UI.Progress.Begin("read", in.size())
	defer l.UI.Progress.End()
	watch := &readWatch{ctx: ctx, progress: l.UI.Progress}
	isEmpty := true
	for _, f := range in.files {
		head, _ := f.Peek(1) // Reading meets any error again.
		isEmpty = isEmpty && len(head) == 0
		f.Reader = bufio.NewReaderSize(watchedReader{f.Reader, watch}, peekBytes)
	}
	switch {
	case isEmpty: // This is more likely a failed download or pipe than a server without keys.
		return fmt.Errorf("%s is empty", describePath(path))
	case in.aof:
		err = l.replay(in)
	default:
		err = l.Read(in.files[0])
	}
	if err != nil {
		return fmt.Errorf("%s: %w", describePath(path), err)
	}
	return nil
}

func describePath(path string) string {
	if path == StandardInput {
		return "the standard input"
	}
	return path
}

func (l LocalReader) replay(in *dump) error {
	r := &replay{
		machine: fsm.New(), units: redisimport.Batch{DatabasesMax: fsm.DatabasesMax, BytesMax: 1 << 30},
		onUnsupported: l.OnUnsupported, warn: l.UI.Warnf,
		report: func(int64, uint64) {}, noteLoss: func(string, ...any) {}, // Only indexes are lost, which are no keys.
	}
	r.machine.OnIndexWork(func() {}) // Nobody searches, so no index is built.
	if err := r.begin(fsm.DatabasesMax); err != nil {
		return err
	}
	for i, f := range in.files {
		if err := r.file(f, i == len(in.files)-1); err != nil {
			return fmt.Errorf("%s: %w", filepath.Base(f.name), err)
		}
	}
	made := r.machine.Import()
	if made.Failed > 0 {
		l.OnGap(fmt.Sprintf("%d commands of the file failed, the first with %q", made.Failed, made.Failure))
	}
	if made.GuessedTimes != "" {
		l.UI.Warnf("%s", guessedTimes)
	}
	_, err := readState(r.machine, func(state io.Reader) (*redisimport.File, error) { return nil, l.Read(state) })
	return err
}

// readWatch shows the progress of reading some files, and ends that with its context.
type readWatch struct {
	ctx      context.Context
	progress *terminal.Progress
	bytes    int64
}

type watchedReader struct {
	from io.Reader
	*readWatch
}

func (r watchedReader) Read(p []byte) (int, error) {
	if err := context.Cause(r.ctx); err != nil {
		return 0, err
	}
	n, err := r.from.Read(p)
	r.bytes += int64(n)
	r.progress.Update(r.bytes, 0)
	return n, err
}
