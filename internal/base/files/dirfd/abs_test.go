package dirfd

import (
	"errors"
	"os"
	"testing"
)

func TestParentOfALink(t *testing.T) {
	top := t.TempDir()
	t.Chdir(top)
	err := errors.Join(os.MkdirAll("releases/1", 0o700), os.MkdirAll("releases/data/own", 0o700), os.Mkdir("data", 0o700),
		os.Symlink("releases/1", "current"))
	if err != nil {
		t.Fatal(err)
	}
	for from, name := range map[string]string{top + "/current": "../data", top: "current/../data", "/": top + "/current/../data/"} {
		t.Chdir(from)
		root, err := Open(name)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(root.CheckName(), root.Close()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !ByName(name).Join("own").Exists() || !ByName(root.Path().Join("own").String()).Exists() {
			t.Errorf("a path below %s leads into another directory", name)
		}
	}
}
