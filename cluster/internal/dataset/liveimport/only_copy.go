package liveimport

import (
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A full sync begins by deleting the cluster's data. If the source has restarted empty or from an older snapshot, those
// data are the only copy. So a complete copy is replaced only by a source that shows that it has kept its data.

var errSourceLoading = errors.New("the source is loading its data")

func onlyCopyError(why string) error {
	return fmt.Errorf("%w: the source may have lost data in a restart (%s), so the cluster keeps its copy and follows no "+
		"more. REDOUBT IMPORT ACCEPT-LOSS takes over with this copy, without the source's later writes. If the source is "+
		"right, delete the copy with redoubt import --stop, and import again", errBlocked, why)
}

// hasCopyToLose is false for the replica of Follow, which mirrors whatever its master has, as a Redis does.
func (s *session) hasCopyToLose() bool {
	return s.state.Synced && !isReplica(&s.state) && len(s.im.cfg.Machine.Keyspaces()) > 0
}

// resume sends PSYNC, and fails instead of returning a full sync that may destroy the only copy of some data. It asks
// INFO first, so that a source which is refused need not dump its data at each attempt.
func (s *session) resume(replID string) (psync.PsyncReply, error) {
	if !s.hasCopyToLose() {
		return s.link.Psync(replID, s.state.Offset)
	}
	text, err := s.link.Do("INFO")
	if err != nil && !errors.As(err, new(psync.ReplyError)) { // The user may run PSYNC but not INFO.
		return psync.PsyncReply{}, err
	}
	info := respclient.ParseInfo(text)
	checkedID := psync.StreamID(info)
	if checkedID != "" {
		if err := s.checkSourceKeptData(info); err != nil {
			return psync.PsyncReply{}, err
		}
	}
	answer, err := s.link.Psync(replID, s.state.Offset)
	switch {
	case err != nil || !answer.Full:
	case checkedID == "" && (answer.ReplID != replID || answer.Offset < s.state.Offset):
		err = onlyCopyError("its replication id has changed, and it does not answer INFO")
	// A master takes a new id when it gets its first replica. A replica does so when its own data are replaced.
	case info["role"] == "slave" && answer.ReplID != checkedID:
		err = errors.New("the source has just got a new copy from its own master")
	}
	return answer, err
}

func (s *session) checkSourceKeptData(info map[string]string) error {
	switch at := (psync.Position{ReplID: s.state.ReplID, Offset: s.state.Offset}); {
	case info["loading"] == "1":
		return errSourceLoading
	case !at.ContinuedBy(info):
		return onlyCopyError("it does not continue the stream of its writes")
	}
	return nil
}
