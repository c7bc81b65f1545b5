package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// CheckTarget finds the reasons other than memory for which shards would refuse a backup's keys.
func CheckTarget(ctx context.Context, backup io.ReaderAt, shards clusterclient.SlotMap) error {
	db, err := highestDatabase(backup)
	if err != nil {
		return err
	}
	return shards.Each(func(_ int, s *clusterclient.Shard) error {
		info, err := s.Admin.DoAtLeader(ctx, "INFO", "replication")
		if _, imports := respclient.ParseInfo(info.Str)["import_keys"]; imports {
			return errors.New("a live import is running, so the cluster takes no other writes; end that first")
		}
		if err == nil {
			err = checkLevel(ctx, backup, s.Admin)
		}
		if err != nil || db == 0 {
			return err
		}
		if _, err := s.Admin.DoAtLeader(ctx, "SELECT", strconv.Itoa(db)); err != nil {
			return fmt.Errorf("database %d has keys, but cannot be used in the cluster (databases): %w", db, err)
		}
		return nil
	})
}

func checkLevel(ctx context.Context, backup io.ReaderAt, shard *clusterclient.Admin) error {
	leader, err := shard.LeaderAddr(ctx)
	if err != nil {
		return err
	}
	status, err := shard.Status(ctx, leader)
	if err != nil || status.Level == 0 || fsm.Level(status.Level) >= fsm.LevelNewest {
		return nil // A user who may not see the status may still restore, and the nodes then check.
	}
	return fsm.CheckBackupLevel(io.NewSectionReader(backup, 0, math.MaxInt64), fsm.Level(status.Level))
}

func highestDatabase(backup io.ReaderAt) (highest int, _ error) {
	r, err := fsm.OpenBackup(io.NewSectionReader(backup, 0, math.MaxInt64))
	if err != nil {
		return 0, err
	}
	err = r.Filter(io.Discard, func(db int, _ string) bool {
		highest = max(highest, db)
		return false
	})
	return highest, err
}
