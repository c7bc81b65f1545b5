package storage

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// withNextVersion re-encodes a checksummed file with its version incremented.
func withNextVersion(t *testing.T, data []byte, kind string, version int) []byte {
	t.Helper()
	var body json.RawMessage
	testenv.Must(t, decodeChecksummed(data, kind, version, &body))
	out, err := encodeChecksummed(kind, version+1, body)
	testenv.Must(t, err)
	return out
}

// Open refuses a file of a newer version, names it, and changes nothing.
func TestNewerVersions(t *testing.T) {
	t.Parallel()
	sealed := func(kind string, version int) func(t *testing.T, path string) {
		return func(t *testing.T, path string) {
			mutate(t, path, func(b []byte) []byte { return withNextVersion(t, b, kind, version) })
		}
	}
	for name, c := range map[string]struct {
		file  string
		raise func(t *testing.T, path string)
		want  error
	}{
		"identity":          {identityName, sealed(identityKind, identityVersion), ErrVersion},
		"table of segments": {filepath.Join(logName, walMetaName), sealed(walMetaKind, walMetaVersion), ErrVersion},
		"stable store":      {stableName, bumpStableVersion, ErrVersion},
		"mark":              {markName, bumpMarkVersion, ErrVersion},
		"log entry":         {logName, bumpTrailerVersion, ErrDamaged}, // no checksum covers the version
	} {
		t.Run(name, func(t *testing.T) {
			o := testOptions(tempDir(t), LogWAL)
			d := mustOpen(t, o)
			fill(t, d, 1, 20, 1)
			mustClose(t, d)
			path := filepath.Join(o.Path, c.file)
			c.raise(t, path)
			before := readTree(t, o.Path)
			err := wantRefused(t, o, c.want)
			if !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "version 2") {
				t.Errorf("file and version are not named: %v", err)
			}
			if c.want == ErrVersion && errors.Is(err, ErrDamaged) {
				t.Errorf("called damaged: %v", err)
			}
			for p, b := range readTree(t, o.Path) {
				if !bytes.Equal(before[p], b) && filepath.Base(p) != stableName { // bbolt writes on every open
					t.Errorf("%s was changed", p)
				}
			}
		})
	}
}

func bumpStableVersion(t *testing.T, path string) {
	db, err := bbolt.Open(path, 0o600, nil)
	testenv.Must(t, err)
	testenv.Must(t, db.Update(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte("conf"))
		return b.Put(stableKey, withNextVersion(t, b.Get(stableKey), stableKind, stableVersion))
	}))
	testenv.Must(t, db.Close())
}

func bumpMarkVersion(t *testing.T, path string) {
	mutate(t, path, func(b []byte) []byte { // one slot is enough
		b[4]++
		binary.LittleEndian.PutUint32(b[24:], crc32.Checksum(b[:24], castagnoli))
		return b
	})
}

func bumpTrailerVersion(t *testing.T, dir string) {
	names, err := filepath.Glob(filepath.Join(dir, "*.wal"))
	testenv.Must(t, err)
	mutate(t, names[0], func(b []byte) []byte {
		at := strings.Index(string(b), string(trailerMagic))
		b[at+3]++
		return b
	})
}
