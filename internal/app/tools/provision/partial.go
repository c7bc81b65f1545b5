package provision

import (
	"errors"
	"io/fs"
	"os"
	"strings"
)

// partialFile matches the temporary files of atomicfile.WriteForOwner, whose names end with a rand.Text.
var partialFile = ".*.part-" + strings.Repeat("[A-Z2-7]", 26)

// removePartialFiles removes what a killed run has left in dir, because it may hold keys and passwords.
func removePartialFiles(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var errs []error
	for _, prefix := range []string{"", "tls/", "secrets/"} {
		names, err := fs.Glob(root.FS(), prefix+partialFile)
		errs = append(errs, err)
		for _, name := range names {
			errs = append(errs, root.Remove(name))
		}
	}
	return errors.Join(errs...)
}
