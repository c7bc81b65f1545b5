package readahead

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"syscall"
	"testing"
)

type disk struct {
	data      []byte
	calls     int
	badOffset int64  // a read that includes it fails, unless it is 0
	afterRead func() // may be nil
}

func newDisk(seed byte) *disk {
	d := &disk{data: make([]byte, 3*windowBytesMax)}
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(d.data)
	return d
}

func (d *disk) ReadAt(p []byte, offset int64) (int, error) {
	d.calls++
	if d.afterRead != nil {
		defer d.afterRead()
	}
	if d.badOffset != 0 && offset <= d.badOffset && d.badOffset < offset+int64(len(p)) {
		return 0, syscall.EIO
	}
	return bytes.NewReader(d.data).ReadAt(p, offset)
}

func TestReadsEqualThoseOfTheFiles(t *testing.T) {
	var c Cache
	disks := []*disk{newDisk(1), newDisk(2), newDisk(3)}
	disks[2].badOffset = windowBytesMax
	files := []*File{c.Wrap(disks[0]), c.Wrap(disks[1]), c.Wrap(disks[2])}
	rng, offset := rand.New(rand.NewPCG(1, 2)), 0
	for range 20_000 {
		i, size := rng.IntN(len(disks)), 1+rng.IntN(1<<rng.IntN(15))
		d := disks[i]
		offset = max(offset+rng.IntN(8000)-2000, 0) % (len(d.data) + readBytesMax)
		if offset < len(d.data) && rng.IntN(20) == 0 {
			d.data[offset]++
			[]func(){files[i].Invalidate, c.Drop}[rng.IntN(2)]()
		}
		got, want := make([]byte, size), make([]byte, size)
		n, err := files[i].ReadAt(got, int64(offset))
		wantN, wantErr := d.ReadAt(want, int64(offset))
		if !bytes.Equal(got[:n], want[:wantN]) || !errors.Is(err, wantErr) {
			t.Fatalf("%d bytes at %d of file %d differ: %d, %v, want %d, %v", size, offset, i, n, err, wantN, wantErr)
		}
	}
}

func TestEntriesAndTheirIndexTakeFewCalls(t *testing.T) {
	d := newDisk(1)
	f := new(Cache).Wrap(d)
	for i := range int64(1000) {
		_, _ = f.ReadAt(make([]byte, 4), 2*windowBytesMax+4*i)
		_, _ = f.ReadAt(make([]byte, readBytesMax), 200*i)
	}
	if d.calls > 5 {
		t.Errorf("%d calls", d.calls)
	}
}

func TestWriteDuringAReadIsSeenByTheNext(t *testing.T) {
	d, got := newDisk(1), make([]byte, 1)
	f := new(Cache).Wrap(d)
	d.afterRead = func() {
		d.afterRead = nil
		d.data[1]++
		f.Invalidate()
	}
	_, _ = f.ReadAt(got, 0)
	if _, err := f.ReadAt(got, 1); err != nil || got[0] != d.data[1] {
		t.Errorf("read %d, %v, want %d", got[0], err, d.data[1])
	}
}
