// Package redisversion is the version of Redis that a cluster reports in INFO, HELLO and Lua. Clients choose their
// features by it. Scripts can store it, so it is part of the replicated state (docs/adr/0008).
package redisversion

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/release"
)

// Version has one byte each for major, minor and patch, like REDIS_VERSION_NUM. Zero stands for the default.
type Version uint32

// The defaults. Logged scripts have seen them, so another default needs a new constant and a new cluster level.
const (
	// First is reported below release.LevelRedis8, whatever was chosen.
	First Version = 7<<16 | 15
	// Current is the default from release.LevelRedis8 on.
	Current Version = 8<<16 | 4<<8
)

// At returns what a cluster at the given level reports if v was chosen.
func (v Version) At(level uint32) Version {
	switch {
	case level < release.LevelRedis8:
		return First
	case v == 0:
		return Current
	}
	return v
}

// String returns the three numbers with dots between them.
func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", uint8(v>>16), uint8(v>>8), uint8(v)) }

// ErrSyntax means that a text is no version.
var ErrSyntax = errors.New("argument must be a version such as 7.2.4, or default")

// Parse reads "7.2.4", "7.2", "7" or "default".
func Parse(text string) (Version, error) {
	if strings.EqualFold(text, "default") {
		return 0, nil
	}
	parts := strings.Split(text, ".")
	if len(parts) > 3 {
		return 0, ErrSyntax
	}
	var v Version
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil || i == 0 && n == 0 {
			return 0, ErrSyntax
		}
		v |= Version(n) << (16 - 8*i)
	}
	return v, nil
}

// Choose returns the version that a setting asks for. An empty or malformed setting keeps the present choice.
func Choose(setting string, present Version) Version {
	if v, err := Parse(setting); err == nil {
		return v
	}
	return present
}
