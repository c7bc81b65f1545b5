package provision

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"
)

// System is the part of a Machine that the operating system and systemd provide.
type System struct{}

// Give implements Machine.
func (s System) Give(path, name string) error {
	owner, err := s.Account(name)
	if err != nil {
		return err
	}
	return os.Lchown(path, int(owner.UID), int(owner.GIDs[0]))
}

// Account implements Machine.
func (System) Account(name string) (Account, error) {
	found, err := user.Lookup(name)
	if err != nil {
		return Account{}, fmt.Errorf("%w; the package creates that user", err)
	}
	groups, _ := found.GroupIds() // Without them, the primary group still counts.
	var ids []uint32
	for _, text := range append([]string{found.Uid, found.Gid}, groups...) {
		id, err := strconv.ParseUint(text, 10, 32)
		if err != nil {
			return Account{}, err
		}
		ids = append(ids, uint32(id))
	}
	return Account{UID: ids[0], GIDs: ids[1:]}, nil
}

// IsRunning implements Machine.
func (System) IsRunning(ctx context.Context, units []string) bool {
	return len(unitsThatAreNot(ctx, "is-active", units)) == 0 && len(unitsThatAreNot(ctx, "is-enabled", units)) == 0
}

// unitsThatAreNot returns the units for which systemctl denies a question. It asks for one unit at a time, because
// systemctl succeeds if the answer is yes for any of several.
func unitsThatAreNot(ctx context.Context, question string, units []string) []string {
	return slices.DeleteFunc(slices.Clone(units), func(unit string) bool {
		return systemctl(ctx, question, "--quiet", unit) == nil
	})
}

// Enable implements Machine. If the start fails, it puts each unit back as it was. Otherwise a proxy that has failed
// because a Redis has its port would take that port at the next boot, or as soon as Redis restarts.
func (System) Enable(ctx context.Context, units []string) error {
	disabled, stopped := unitsThatAreNot(ctx, "is-enabled", units), unitsThatAreNot(ctx, "is-active", units)
	if err := ctx.Err(); err != nil { // The answers are then not those of systemd.
		return err
	}
	err := systemctl(ctx, append([]string{"enable", "--now"}, units...)...)
	if err == nil {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // The start may have failed because it was interrupted.
	undo := func(verb string, units []string) {
		if len(units) == 0 {
			return
		}
		if undoErr := systemctl(ctx, append([]string{verb}, units...)...); undoErr != nil {
			err = fmt.Errorf("%w; undoing that has failed too: %w", err, undoErr)
		}
	}
	undo("disable", disabled)
	undo("stop", stopped)
	return err
}

func systemctl(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, "systemctl", args...)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, strings.TrimSpace(string(output)))
	}
	return nil
}
