package backup

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestOpenBackupUnpacks(t *testing.T) {
	const want = "REDIS0010"
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := io.WriteString(z, want)
	if err = errors.Join(err, z.Close()); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "backup")
	for _, data := range [][]byte{[]byte(want), packed.Bytes()} {
		testenv.Must(t, os.WriteFile(file, data, 0o600))
		for _, path := range []string{file, "-"} {
			f, size, err := openBackup(path, bytes.NewReader(data))
			testenv.Must(t, err)
			got, err := io.ReadAll(io.NewSectionReader(f, 0, size))
			if err = errors.Join(err, f.Close()); err != nil || string(got) != want {
				t.Errorf("%s: %q, %v", path, got, err)
			}
		}
	}
	if _, _, err := openBackup("-", bytes.NewReader(packed.Bytes()[:packed.Len()-1])); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("a packed file without its end: %v", err)
	}
}
