package storage

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// These checksummed files are optional. The name of each is also its kind.
const (
	bookName     = "book"
	shardsName   = "shards"
	historyName  = "history"
	progressName = "progress"
	hintVersion  = 1
)

// LoadBook decodes the address book into v. It leaves v unchanged if none was saved. The caller may continue without
// the book after ErrDamaged or ErrVersion, both of which name the file.
func (d *Dir) LoadBook(v any) error { return readHint(d.root.Path(), bookName, v) }

// ReadBook decodes the address book of the directory at path into v. It works even if Open would refuse the directory.
func ReadBook(path string, v any) error { return readHint(dirfd.ByName(path), bookName, v) }

// SaveBook replaces the saved addresses of the other nodes. Calls must not overlap.
func (d *Dir) SaveBook(v any) error { return d.saveHint(bookName, v) }

// LoadShards returns the saved routing table, or nil. The caller may continue without it after an error.
func (d *Dir) LoadShards() ([]byte, error) {
	var book json.RawMessage
	err := readHint(d.root.Path(), shardsName, &book)
	if string(book) == "null" {
		book = nil
	}
	return book, err
}

// SaveShards replaces the routing table, which must be JSON or nil. Calls must not overlap.
func (d *Dir) SaveShards(book []byte) error { return d.saveHint(shardsName, json.RawMessage(book)) }

// LoadHistory decodes the console's history into v. It leaves v unchanged if none was saved.
func (d *Dir) LoadHistory(v any) error { return readHint(d.root.Path(), historyName, v) }

// SaveHistory replaces the console's charts and events. Calls must not overlap.
func (d *Dir) SaveHistory(v any) error { return d.saveHint(historyName, v) }

// LoadProgress decodes what the node remembers of the members' progress into v. It leaves v unchanged if none was
// saved.
func (d *Dir) LoadProgress(v any) error { return readHint(d.root.Path(), progressName, v) }

// SaveProgress replaces that memory. Calls must not overlap.
func (d *Dir) SaveProgress(v any) error { return d.saveHint(progressName, v) }

// saveHint replaces a file that the node can start without. An error therefore does not fail the directory, and a slow
// write does not count as a stall.
func (d *Dir) saveHint(name string, v any) error {
	if err := d.guard.err(); err != nil {
		return err
	}
	return writeChecksummed(d.File(name), name, hintVersion, v)
}

func readHint(dir dirfd.Path, name string, v any) error {
	return ignoreMissing(readChecksummed(dir.Join(name), name, hintVersion, v))
}
