package liveimport

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// A full sync begins by deleting the cluster's data. If the source has restarted empty or from an older snapshot, those
// data are the only copy. So a complete copy is replaced only by a source that shows that it has kept its data.

const (
	keysPerQuestion = "1000"
	// expiryMargin leaves the keys that expire soon out of the comparison, since the source may have removed them.
	expiryMargin = 10 * time.Second
)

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
	case at.ContinuedBy(info):
		return nil
	case !psync.LogsWrites(info):
		return onlyCopyError("it neither continues the stream nor has an append-only file")
	}
	for _, db := range s.im.cfg.Machine.Keyspaces() {
		err := s.checkSourceHasKeys(db.DB)
		if errors.As(err, new(psync.ReplyError)) {
			return onlyCopyError(err.Error())
		} else if err != nil {
			return err
		}
	}
	return nil
}

// checkSourceHasKeys fails unless the source has every key of one database of the cluster.
func (s *session) checkSourceHasKeys(db int) error {
	if _, err := s.link.Do("SELECT", strconv.Itoa(db)); err != nil {
		return err
	}
	for cursor := "0"; ; {
		page, err := scan(s.im.cfg.Machine, db, cursor)
		if err != nil {
			return err
		}
		if keys := page[1:]; len(keys) > 0 {
			found, err := s.link.Do(append([]string{"EXISTS"}, keys...)...)
			if err != nil {
				return err
			}
			if found != strconv.Itoa(len(keys)) {
				return onlyCopyError(fmt.Sprintf("it lacks keys of database %d", db))
			}
		}
		s.im.updateLink(func(l *Link) { l.LastContact = time.Now() })
		if cursor = page[0]; cursor == "0" {
			return nil
		}
	}
}

// scan returns the next cursor of SCAN, followed by the keys.
func scan(m *fsm.Machine, db int, cursor string) ([]string, error) {
	args := [][]byte{[]byte("SCAN"), []byte(cursor), []byte("COUNT"), []byte(keysPerQuestion)}
	now, page := time.Now(), &stringsReply{Reply: command.Discard}
	o := command.ReadOptions{Clock: now.UnixMilli(), EstimatedLogTime: now.Add(expiryMargin).UnixMilli(), NoTouch: true}
	if !m.View([]command.Call{{Spec: engine.Table.Lookup(args), DB: db, Args: args}}, o, page) || len(page.all) == 0 {
		return nil, errors.New("the cluster's keys could not be listed for a comparison with the source")
	}
	return page.all, nil
}

// stringsReply collects the strings of a reply.
type stringsReply struct {
	command.Reply
	all []string
}

// Bulk implements command.Reply.
func (r *stringsReply) Bulk(b []byte) { r.BulkString(string(b)) }

// BulkString implements command.Reply.
func (r *stringsReply) BulkString(s string) { r.all = append(r.all, s) }
