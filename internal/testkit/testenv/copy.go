package testenv

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

// CopyOver copies the contents of a folder into another, as "cp -r from/. to" does. Files that exist keep their inodes.
func CopyOver(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		data, err := os.ReadFile(filepath.Join(from, name))
		if err != nil {
			return err
		}
		return os.WriteFile(filepath.Join(to, name), data, 0o600)
	})
}

// Contents returns the contents of all files below a folder by their paths, and an empty text for each folder.
func Contents(t testing.TB, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	Must(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		data, _ := os.ReadFile(path) // A folder has none.
		all[path] = string(data)
		return err
	}))
	return all
}
