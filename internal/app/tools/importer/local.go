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

// MarkerIDFields are two fields of the marker, the hash key that a running relay keeps in the cluster. Each "redoubt
// import" process that uses the marker gives itself a random id. The field "owner" holds the id of the relay. The field
// "request" begins with the id of the process that asks for --cut-over or --stop. A user's key might have the same name
// as the marker. Other tools tell the two apart by passing the values of these fields to HasMarkerID.
var MarkerIDFields = []string{"owner", "request"}

var markerID = regexp.MustCompile(`^[A-Z2-7]{26,}( |$)`) // the form of the ids that rand.Text returns

// HasMarkerID reports whether value, which comes from one of MarkerIDFields, begins with an id such as an import
// writes.
func HasMarkerID(value string) bool { return markerID.MatchString(value) }

// LocalReader reads the same kinds of files as an import, but needs no cluster. It serves tools that only examine the
// keys, such as "redoubt diff".
type LocalReader struct {
	UI *terminal.UI
	// The function Read is called with the keys in the form of an RDB file. An append-only file is first replayed in
	// memory, and Read gets the resulting state.
	Read func(io.Reader) error
	// OnUnsupported is called, during the replay of an append-only file, for each key or command that is left out
	// because Redoubt does not support it.
	OnUnsupported func(db int, key []byte, what string)
	// OnGap is called once after the replay of an append-only file, if some of the file's commands have failed. The
	// keys that Read gets then lack the effects of those commands. text describes the failures.
	OnGap func(text string)
}

// ReadPath reads the keys at path, and passes them to l.Read. path is a file, an appendonlydir or StandardInput.
func (l LocalReader) ReadPath(ctx context.Context, path string) error {
	in, err := openDump(path)
	if err != nil {
		return err
	}
	defer in.Close()
	l.UI.Progress.Begin("read", in.size())
	defer l.UI.Progress.End()
	watch := &readWatch{ctx: ctx, progress: l.UI.Progress}
	isEmpty := in.isEmpty()
	for _, f := range in.files {
		f.Reader = bufio.NewReaderSize(watchedReader{f.Reader, watch}, peekBytes)
	}
	switch {
	case isEmpty:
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
		onUnsupported: l.OnUnsupported, onTruncated: func(text string) error { l.UI.Warnf("%s", text); return nil },
		// The only loss that a replay notes is that of search indexes. A LocalReader delivers only keys, so it ignores
		// that loss.
		report: func(int64, uint64) {}, noteLoss: func(string, ...any) {},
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

// readWatch is shared by the watchedReaders of one dump's files. It counts the bytes that they read, for the progress
// bar, and makes them fail once ctx has ended.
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
