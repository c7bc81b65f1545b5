package importer

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

// dump is an RDB file, or the files of an AOF in replay order.
type dump struct {
	aof   bool
	files []*dumpFile
}

// dumpFile reads one file of a dump and decompresses it if it is compressed.
type dumpFile struct {
	*bufio.Reader
	name string
	size int64 // 0 if unknown
	file *os.File
}

const stdinName = "-"

// peekBytes is how much of a file is examined to detect its format.
const peekBytes = 64 << 10

func openDumpFile(path string) (*dumpFile, error) {
	if path == stdinName {
		f := &dumpFile{name: "the standard input", file: os.Stdin}
		return f, f.initReader()
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	f := &dumpFile{name: path, file: file}
	st, err := file.Stat()
	if err == nil && st.Mode().IsRegular() {
		f.size = st.Size()
	}
	if err == nil {
		err = f.initReader()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
	}
	return f, nil
}

// initReader sets f.Reader, which decompresses the file if it is compressed. Call initReader only while the file is
// positioned at its start.
func (f *dumpFile) initReader() error {
	f.Reader = bufio.NewReaderSize(f.file, peekBytes)
	packed, err := decompress(f.Reader)
	if packed == nil || err != nil {
		return err
	}
	f.size, f.Reader = 0, bufio.NewReaderSize(packed, peekBytes)
	return nil
}

// rewind restarts reading at the beginning of the file. It fails on a pipe.
func (f *dumpFile) rewind() error {
	if _, err := f.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return f.initReader()
}

// Close closes the files.
func (d *dump) Close() error {
	var errs []error
	for _, f := range d.files {
		errs = append(errs, f.file.Close())
	}
	return errors.Join(errs...)
}

// size returns the sum of the known file sizes.
func (d *dump) size() (sum int64) {
	for _, f := range d.files {
		sum += f.size
	}
	return sum
}

// isEmpty reports whether the files have no byte, which is more likely a failed download or pipe than a server without
// keys.
func (d *dump) isEmpty() bool {
	return !slices.ContainsFunc(d.files, func(f *dumpFile) bool {
		head, _ := f.Peek(1) // An error will recur, and be reported, when the file is read.
		return len(head) > 0
	})
}

// openDump opens an RDB file or an AOF. It detects the format from the content, not from the file's name.
func openDump(path string) (*dump, error) {
	if st, err := os.Stat(path); err == nil && st.IsDir() {
		if path, err = findManifest(path); err != nil {
			return nil, err
		}
	}
	f, err := openDumpFile(path)
	if err != nil {
		return nil, err
	}
	d := &dump{files: []*dumpFile{f}}
	switch head, err := f.Peek(peekBytes); {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, errors.Join(fmt.Errorf("%s: %w", f.name, err), d.Close())
	case rdb.IsFile(head):
		// Check the header now, so that a format which this release cannot read is refused before any other work.
		if _, err := rdb.NewReader(bytes.NewReader(head)); errors.Is(err, rdb.ErrUnknown) {
			return nil, errors.Join(fmt.Errorf("%s: %w", f.name, err), d.Close())
		}
		d.aof = isPreamble(head)
	case len(head) == 0, head[0] == '*', bytes.HasPrefix(head, []byte("#TS:")):
		d.aof = true
	case head[0] == '#', bytes.HasPrefix(head, []byte("file ")):
		listed, err := openListed(f, path)
		return listed, errors.Join(err, d.Close())
	default:
		return nil, errors.Join(fmt.Errorf("%s: neither an RDB file, an append-only file nor a manifest", f.name), d.Close())
	}
	return d, nil
}

// findManifest returns the path of the manifest in an appendonlydir, which is the folder in which Redis 7.0 and later
// keep the files of an AOF. The manifest lists those files. A manifest whose name begins with "temp-" is skipped,
// because it was left by a crash and never took effect.
func findManifest(dir string) (string, error) {
	found, err := fs.Glob(os.DirFS(dir), "*.manifest") // The folder's own name must not act as a pattern.
	if err != nil {
		return "", err
	}
	found = slices.DeleteFunc(found, func(name string) bool { return strings.HasPrefix(name, "temp-") })
	if len(found) != 1 {
		return "", fmt.Errorf("%s: expected one manifest in an appendonlydir, found %d. To import another file, give its path", dir, len(found))
	}
	return filepath.Join(dir, found[0]), nil
}

// isPreamble reports whether a file that begins like an RDB file is really part of an AOF. An AOF can begin with a
// snapshot in RDB format, called the preamble, and go on with commands. head is the beginning of the file.
func isPreamble(head []byte) bool { return auxField(head, "aof-preamble", "aof-base") == "1" }

// auxField returns the value of an aux field, or "" if there is none with one of the given names. Aux fields are the
// pairs of a name and a value with which an RDB file begins, such as "redis-ver". head is the beginning of the file.
func auxField(head []byte, names ...string) string {
	r, err := rdb.NewReader(bytes.NewReader(head))
	for err == nil {
		var rec rdb.Record
		if rec, err = r.Next(); rec.Op != rdb.Aux {
			break
		}
		if slices.Contains(names, string(rec.Name)) {
			return string(rec.Value)
		}
	}
	return ""
}

// openListed opens the files that a manifest lists.
func openListed(manifest io.Reader, path string) (*dump, error) {
	names, err := readManifest(manifest)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if err := checkAllListed(path, names); err != nil {
		return nil, err
	}
	d := &dump{aof: true}
	for _, name := range names {
		f, err := openDumpFile(filepath.Join(filepath.Dir(path), name))
		if err != nil {
			return nil, errors.Join(err, d.Close())
		}
		d.files = append(d.files, f)
		// Even the snapshot of a server without keys has a header.
		if _, err := f.Peek(1); errors.Is(err, io.EOF) && strings.HasSuffix(name, ".rdb") {
			return nil, errors.Join(fmt.Errorf("%s is empty, so the keys of that snapshot are missing", f.name), d.Close())
		}
	}
	return d, nil
}

// incrementName matches the name of an increment, such as appendonly.aof.7.incr.aof.
var incrementName = regexp.MustCompile(`^(.*)\.(\d+)\.incr\.aof$`)

// checkAllListed fails if the folder has commands that are later than all those of its manifest. Redis lists an
// increment before it writes to it, so such a manifest is cut off, or older than the files.
func checkAllListed(manifest string, listed []string) error {
	stem, last := strings.TrimSuffix(filepath.Base(manifest), ".manifest"), 0
	sequence := func(name string) (n int) {
		if parts := incrementName.FindStringSubmatch(name); parts != nil && parts[1] == stem {
			n, _ = strconv.Atoi(parts[2]) // These are digits.
		}
		return n
	}
	for _, name := range listed {
		last = max(last, sequence(name))
	}
	entries, err := os.ReadDir(filepath.Dir(manifest))
	for _, e := range entries {
		if info, err := e.Info(); err == nil && sequence(e.Name()) > last && info.Size() > 0 {
			return fmt.Errorf("%s does not list %s, which has later writes: copy the whole folder again", manifest, e.Name())
		}
	}
	return err
}

// readManifest returns the names of an AOF's files in the order of replay. First comes the base (type b), which is a
// snapshot of the data. Then come the increments (type i), which hold the later commands, in the order of their seq.
// Files of type h (history) are left out, because a newer base has replaced them. Each line of a manifest has this
// form:
//
//	file NAME seq NUMBER type b|i|h
func readManifest(manifest io.Reader) ([]string, error) {
	type increment struct {
		name string
		seq  int
	}
	var names []string
	var more []increment
	lines := bufio.NewScanner(manifest)
	for n := 1; lines.Scan(); n++ {
		if text := lines.Text(); text == "" || text[0] == '#' {
			continue
		}
		words, err := splitargs.Split(lines.Bytes())
		fields := map[string]string{}
		for i := 0; i+1 < len(words); i += 2 {
			fields[string(words[i])] = string(words[i+1])
		}
		seq, seqErr := strconv.Atoi(fields["seq"])
		name := fields["file"]
		if err != nil || seqErr != nil || name == "" || name != filepath.Base(name) {
			return nil, fmt.Errorf("line %d is not a valid manifest entry: %q", n, lines.Text())
		}
		switch fields["type"] {
		case "b":
			names = append(names, name)
		case "i":
			more = append(more, increment{name, seq})
		}
	}
	slices.SortFunc(more, func(a, b increment) int { return a.seq - b.seq })
	for _, inc := range more {
		names = append(names, inc.name)
	}
	return names, lines.Err()
}

// normalizeSource adds "redis://" to an argument that looks like host:port, unless a file of that name exists.
func normalizeSource(text string) string {
	if _, err := os.Stat(text); err == nil || strings.Contains(text, "://") {
		return text
	}
	_, port, err := net.SplitHostPort(text[strings.LastIndexByte(text, '@')+1:])
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || strings.ContainsRune(text, filepath.Separator) {
		return text
	}
	return "redis://" + text
}
