package dirfd

import (
	"os"
	"path/filepath"
	"strings"
)

// Abs is filepath.Abs, except that the result leads where the path does even if ".." follows a symbolic link. The name
// of the working directory may have such a link too. Links after the last ".." stay in the result.
func Abs(path string) (string, error) {
	if !filepath.IsAbs(path) {
		workingDir, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = workingDir + "/" + path
	}
	return filepath.Clean(resolveParents(path)), nil
}

// resolveParents makes a path safe for package filepath, which takes "link/.." for the folder that holds the link. The
// kernel goes up from the link's target.
func resolveParents(path string) string {
	last := strings.LastIndex(path+"/", "/../")
	if last < 0 {
		return path
	}
	end := last + len("/..")
	parent, err := filepath.EvalSymlinks(path[:end])
	if err != nil {
		return path // Whoever uses the path gets this error too.
	}
	return filepath.Join(parent, path[end:])
}
