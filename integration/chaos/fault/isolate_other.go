//go:build !linux

package fault

import (
	"context"
	"errors"
	"os/exec"
)

var errLinuxOnly = errors.New("namespaces need Linux")

// Inside reports whether this process runs in namespaces that Isolated made.
func Inside() bool { return false }

// Isolation returns the reason why namespaces are unavailable.
func Isolation() error { return errLinuxOnly }

// Isolated always fails on this system.
func Isolated(context.Context, *exec.Cmd) (int, error) { return 0, errLinuxOnly }

// Enter always fails on this system.
func Enter() error { return errLinuxOnly }

func newNetwork(Options) (network, error) { return loopback{}, nil }
