package archivetest

import (
	"context"
	"os"
	"path/filepath"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Freeze replaces the folder frozen with hard links to the objects of an archive in a folder, so that retention takes
// nothing away during an Audit. It fails if an object goes meanwhile, and can then be repeated.
func Freeze(ctx context.Context, folder, frozen string) error {
	if err := os.RemoveAll(frozen); err != nil {
		return err
	}
	objects, err := objstore.NewFolder(folder).List(ctx, "")
	if err != nil {
		return err
	}
	for _, o := range objects {
		link := filepath.Join(frozen, o.Name)
		if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
			return err
		}
		if err := os.Link(filepath.Join(folder, o.Name), link); err != nil {
			return err
		}
	}
	return nil
}
