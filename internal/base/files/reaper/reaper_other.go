//go:build !linux

package reaper

import (
	"os"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

func suitsDisk(dirfd.Path) bool { return false }

func isLastReference(*os.File) bool { return false }
