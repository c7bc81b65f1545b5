package readonce

import (
	"os"

	"golang.org/x/sys/unix"
)

// createUnnamed prefers a file in memory, because a full disk is one reason why the program runs again.
func createUnnamed() (*os.File, error) {
	const name = "redoubt-inputs"
	fd, err := unix.MemfdCreate(name, unix.MFD_CLOEXEC)
	if err != nil {
		return createTemporary()
	}
	return os.NewFile(uintptr(fd), name), nil
}
