package storage

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

type testBook struct {
	Nodes map[string]string `json:"nodes"`
}

// The address book survives a restart. A damaged one is reported by name and can be replaced.
func TestBook(t *testing.T) {
	t.Parallel()
	path := tempDir(t)
	open := func() *Dir { return mustOpen(t, testOptions(path, LogWAL)) }
	d := open()
	var got testBook
	if err := d.LoadBook(&got); err != nil || got.Nodes != nil {
		t.Errorf("no book yet: %+v, %v", got, err)
	}
	for _, addr := range []string{"a:1", "b:2"} {
		testenv.Must(t, d.SaveBook(testBook{map[string]string{"n2": addr}}))
	}
	testenv.Must(t, d.Close())
	if err := d.SaveBook(testBook{}); !errors.Is(err, ErrClosed) {
		t.Errorf("write to a closed directory: %v", err)
	}
	file := filepath.Join(path, bookName)
	intact := mustRead(t, file)
	d = open()
	if err := d.LoadBook(&got); err != nil || got.Nodes["n2"] != "b:2" {
		t.Errorf("%+v, %v", got, err)
	}
	for i := range intact {
		bad := append([]byte(nil), intact...)
		bad[i] ^= 1
		testenv.Must(t, os.WriteFile(file, bad, 0o600))
		if err := d.LoadBook(&got); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), file) {
			t.Errorf("a bit of byte %d flipped: %v", i, err)
		}
	}
	testenv.Must(t, os.WriteFile(file, intact[:len(intact)/2], 0o600))
	testenv.Must(t, d.Close())
	d = open() // a damaged book must not prevent a start
	if err := d.LoadBook(&got); !errors.Is(err, ErrDamaged) {
		t.Errorf("cut in half: %v", err)
	}
	if err := d.SaveBook(testBook{map[string]string{"n2": "c:3"}}); err != nil {
		t.Error(err)
	}
	if err := d.LoadBook(&got); err != nil || got.Nodes["n2"] != "c:3" {
		t.Errorf("written anew: %+v, %v", got, err)
	}
}

func TestShards(t *testing.T) {
	t.Parallel()
	d := mustOpen(t, testOptions(tempDir(t), LogWAL))
	if got, err := d.LoadShards(); got != nil || err != nil {
		t.Errorf("nothing saved yet: %q, %v", got, err)
	}
	const book = `{"cluster":"a"}`
	testenv.Must(t, d.SaveShards([]byte(book)))
	if got, err := d.LoadShards(); string(got) != book || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
