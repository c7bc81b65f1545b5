package fault

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// damageBytesMax keeps the damage near the start of a file, so that it lies in what has been written.
	damageBytesMax = 4 << 10
	// repairWithin allows for a pass over some hundred MiB (docs/adr/0061).
	repairWithin = 5 * time.Minute
)

// damageKinds damage the files of running nodes, which must not stop.
var damageKinds = []*Kind{{Name: "bad-byte", Alone: true, BeginTimeout: repairWithin + time.Minute, inject: badByte}}

// badByte flips a byte in the newest snapshot or the oldest segment of running nodes. It requires that they get rid of
// the file by themselves, and then kills them, so that they must start from what they have left.
func badByte(ctx context.Context, f *Fault) (string, error) {
	victims, err := oneOf(theLeader, anyOne, all)(ctx, f.c, f.r)
	if err != nil {
		return "", err
	}
	var damaged []string
	for _, n := range victims {
		files, _ := filepath.Glob(filepath.Join(n.dir, "log", "*.wal")) // The patterns are valid.
		states, _ := filepath.Glob(filepath.Join(n.dir, "snapshots", "*[0-9]", "state"))
		if len(states) > 0 && f.r.IntN(2) == 0 {
			files = states[len(states)-1:]
		}
		if len(files) == 0 {
			continue
		}
		if flipped, err := flipByte(files[0], f.r.Int64N(damageBytesMax)); err != nil {
			return ids(victims), err
		} else if flipped {
			damaged = append(damaged, files[0])
		}
	}
	what := ids(victims) + " " + strings.Join(damaged, " ")
	err = retry(ctx, repairWithin, "the damaged files are gone", func() error {
		for _, path := range damaged {
			if _, err := os.Stat(path); err == nil {
				return fmt.Errorf("%s is still in use", path)
			}
		}
		return nil
	})
	if err != nil {
		return what, fmt.Errorf("%w: %w", ErrFinding, err)
	}
	return what, inParallel(victims, kill)
}

// flipByte flips a bit in the last byte up to an offset that is not zero, since a segment ends in unused zeros. It
// reports false if the file has none, or if the node has just deleted it.
func flipByte(path string, offset int64) (flipped bool, err error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	head := make([]byte, offset+1)
	n, _ := file.ReadAt(head, 0) // It may be shorter.
	used := len(strings.TrimRight(string(head[:n]), "\x00"))
	if used == 0 {
		return false, nil
	}
	_, err = file.WriteAt([]byte{head[used-1] ^ 1}, int64(used-1))
	return err == nil, err
}
