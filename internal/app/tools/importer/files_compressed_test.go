package importer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCompressedFilesOfValkey(t *testing.T) {
	plain := (&rdbtest.NewerSample{Magic: "VALKEY081"}).File([]byte{0}, rdbtest.Texts("k", "v"))
	for envelope, compress := range map[string]func(io.Writer) io.WriteCloser{
		envelopeLZ4:  func(w io.Writer) io.WriteCloser { return lz4.NewWriter(w) },
		envelopeZstd: func(w io.Writer) io.WriteCloser { z, _ := zstd.NewWriter(w); return z },
	} {
		file := bytes.NewBufferString(envelope)
		w := compress(file)
		_, err := w.Write(plain)
		testenv.Must(t, errors.Join(err, w.Close()))
		try := func() error {
			d, err := openDump(writeFile(t, t.TempDir(), "dump.rdb", file.String()))
			if err != nil {
				return err
			}
			defer d.Close()
			_, err = triedImporter().try(d.files[0])
			return err
		}
		testenv.Must(t, try())
		file.Bytes()[file.Len()-1]++
		if try() == nil {
			t.Errorf("%q: a wrong checksum is accepted", envelope)
		}
	}
}

func TestUnknownCompressionIsRefusedOnOpening(t *testing.T) {
	_, err := openDump(writeFile(t, t.TempDir(), "dump.rdb", "VCS\x01\x09\x00\x01\x04\x22\x4d\x18"))
	testenv.Contains(t, fmt.Sprint(err), "dump.rdb", "set rdbcompression to yes")
}
