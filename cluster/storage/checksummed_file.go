package storage

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// castagnoli selects CRC32C, which amd64 and arm64 compute in hardware.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const tmpSuffix = ".tmp"

var errFileHeader = errors.New("invalid file header")

// encodeChecksummed encodes v in the format of a checksummed file:
//
//	redoubt KIND VERSION CRC32C\n{...json...}\n
//
// The checksum covers "KIND VERSION\n" and the JSON with its newline, which tells a damaged version number from a newer
// one. Later versions must keep the first line.
func encodeChecksummed(kind string, version int, v any) ([]byte, error) {
	body, err := json.Marshal(v)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", kind, err)
	}
	body = append(body, '\n')
	if len(body) > checksummedBytesMax/2 {
		return nil, fmt.Errorf("encode %s: %d bytes: at most %d", kind, len(body), checksummedBytesMax/2)
	}
	head := fmt.Sprintf("redoubt %s %d %08x\n", kind, version, fileChecksum(kind, version, body))
	return append([]byte(head), body...), nil
}

func fileChecksum(kind string, version int, body []byte) uint32 {
	sum := crc32.Checksum(fmt.Appendf(nil, "%s %d\n", kind, version), castagnoli)
	return crc32.Update(sum, castagnoli, body)
}

// decodeChecksummed verifies data and decodes it into v. It returns ErrVersion if the data is intact but too new.
func decodeChecksummed(data []byte, kind string, version int, v any) error {
	head, body, ok := bytes.Cut(data, []byte{'\n'})
	if !ok {
		return fmt.Errorf("%w: no first line", errFileHeader)
	}
	var got int
	var sum uint32
	if _, err := fmt.Sscanf(string(head), "redoubt "+kind+" %d %x", &got, &sum); err != nil {
		return fmt.Errorf("%w: the first line is not a valid %s header", errFileHeader, kind)
	}
	// Compare with a rebuilt line, because Sscanf accepts signs, blanks and upper case that a flipped bit can produce.
	if want := fmt.Sprintf("redoubt %s %d %08x", kind, got, fileChecksum(kind, got, body)); want != string(head) {
		return errors.New("checksum does not match")
	}
	if got > version {
		return fmt.Errorf("%w: %s has version %d; this build reads version %d", ErrVersion, kind, got, version)
	}
	if err := json.Unmarshal(body, v); err != nil {
		return fmt.Errorf("decode %s: %w", kind, err)
	}
	return nil
}

// readChecksummed decodes a checksummed file. It returns fs.ErrNotExist if it is missing, ErrDamaged if it is corrupt.
func readChecksummed(path dirfd.Path, kind string, version int, v any) error {
	data, err := readBounded(path, checksummedBytesMax)
	if err != nil {
		return err
	}
	return decodeError(path, decodeChecksummed(data, kind, version, v))
}

func readBounded(path dirfd.Path, bytesMax int64) ([]byte, error) {
	f, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, bytesMax+1))
	if err != nil {
		return nil, err
	}
	if int64(len(data)) > bytesMax {
		return nil, damagedf(path, "larger than %d bytes", bytesMax)
	}
	return data, nil
}

func writeChecksummed(path dirfd.Path, kind string, version int, v any) error {
	data, err := encodeChecksummed(kind, version, v)
	if err != nil {
		return err
	}
	return writeAtomic(path, data)
}

// writeAtomic replaces a file so that a crash leaves the old one or the new one.
func writeAtomic(path dirfd.Path, data []byte) error {
	tmp := path.WithSuffix(tmpSuffix)
	if err := writeSynced(tmp, data); err != nil {
		return err
	}
	return renameDurably(tmp, path)
}

func writeSynced(path dirfd.Path, data []byte) error {
	f, err := openFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = dirfd.Sync(f)
	}
	return errors.Join(err, f.Close())
}

// renameDurably renames an already synced file or directory and syncs the parent directory.
func renameDurably(tmp, path dirfd.Path) error {
	if err := tmp.Rename(path); err != nil {
		return err
	}
	return syncPath(path.Dir())
}

// syncPath forces a file or a directory to disk.
func syncPath(path dirfd.Path) error {
	f, err := openFile(path, os.O_RDONLY)
	if err != nil {
		return err
	}
	return errors.Join(dirfd.Sync(f), f.Close())
}
