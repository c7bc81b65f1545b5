package dirpin

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestCheck(t *testing.T) {
	type step func(dir string) error
	create := func(dir string) error { return os.Mkdir(dir, 0o700) }
	move := func(dir string) error { return os.Rename(dir, dir+".old") }
	fill := func(dir string) error { return os.WriteFile(filepath.Join(dir, LockName), nil, 0o600) }
	empty := func(dir string) error { return os.Remove(filepath.Join(dir, LockName)) }
	used := []step{create, fill}
	identify := func(text string) step {
		return func(dir string) error { return os.WriteFile(filepath.Join(dir, IdentityName), []byte(text), 0o600) }
	}
	setAside := func(dir string) error { return os.Remove(filepath.Join(dir, IdentityName)) }
	own, other, damaged := identify(`{"instance":"0a"}`), identify(`{"instance":"0b"}`), identify("")
	for name, c := range map[string]struct {
		before, after []step
		want          error
	}{
		"it is locked again":            {used, []step{fill}, nil},
		"it gets its first lock":        {[]step{create}, []step{fill}, nil},
		"it is moved":                   {used, []step{move}, dirfd.ErrMoved},
		"it is swapped":                 {used, []step{move, create, fill}, dirfd.ErrElsewhere},
		"its contents are swapped":      {used, []step{empty, fill}, dirfd.ErrLost},
		"it is deleted and made anew":   {[]step{create}, []step{os.Remove, create}, dirfd.ErrElsewhere},
		"its node changes the identity": {[]step{create, own}, []step{identify(`{"instance":"0a","level":2}`)}, nil},
		"its identity is set aside":     {[]step{create, own}, []step{setAside}, nil},
		"its identity stays damaged":    {[]step{create, damaged}, nil, nil},
		"a copy overwrites it":          {[]step{create, own}, []step{other}, ErrReplaced},
		"a copy has begun":              {[]step{create, own}, []step{damaged}, ErrReplaced},
		"a copy overwrites the damage":  {[]step{create, damaged}, []step{other}, ErrReplaced},
		"it appears later":              {nil, used, os.ErrNotExist},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "data")
			for _, take := range c.before {
				testenv.Must(t, take(dir))
			}
			pin := New(dir)
			defer pin.Close()
			for _, take := range c.after {
				testenv.Must(t, take(dir))
			}
			if err := pin.Check(); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
