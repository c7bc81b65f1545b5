package spool

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"
)

// smallDisk takes a limited number of bytes.
type smallDisk struct {
	data []byte
	size int
}

func (d *smallDisk) ReadAt(b []byte, at int64) (int, error) {
	return bytes.NewReader(d.data).ReadAt(b, at)
}

func (d *smallDisk) WriteAt(b []byte, at int64) (int, error) {
	if int(at)+len(b) > d.size {
		return 0, errors.New("no space left")
	}
	d.data = append(d.data[:at], b...)
	return len(b), nil
}

func spoolOf(d *smallDisk, parts ...string) (s Spool) {
	for _, p := range parts {
		s.Append([]byte(p), func() (File, error) { return d, nil })
	}
	return s
}

func TestPartsComeBackWhereverTheyAre(t *testing.T) {
	want := []string{"one", "", "too long", "two"}
	for size, onDisk := range map[int]string{0: "", 6: "onetwo", 100: "onetoo longtwo"} {
		d := &smallDisk{size: size}
		s := spoolOf(d, want...)
		if string(d.data) != onDisk {
			t.Errorf("a disk of %d bytes holds %q", size, d.data)
		}
		snapshot := s
		s.Append([]byte("later"), nil)
		var got []string
		err := snapshot.Each(func(p []byte) error { got = append(got, string(p)); return nil })
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("a disk of %d bytes: %q, %v", size, got, err)
		}
		if all, err := io.ReadAll(s.Reader()); err != nil || string(all) != "onetoo longtwolater" {
			t.Errorf("a disk of %d bytes: %q, %v", size, all, err)
		}
	}
}

func TestDamageIsNamed(t *testing.T) {
	for what, damage := range map[string]func(d *smallDisk){
		"a flipped bit": func(d *smallDisk) { d.data[4] ^= 1 },
		"a lost end":    func(d *smallDisk) { d.data = d.data[:3] },
	} {
		d := &smallDisk{size: 100}
		s := spoolOf(d, "one", "two")
		damage(d)
		if got, err := io.ReadAll(s.Reader()); !errors.Is(err, ErrRead) || string(got) != "one" {
			t.Errorf("%s: %q, %v", what, got, err)
		}
	}
}
