package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
)

const (
	// retryTimeout is how long a restore is retried without progress.
	retryTimeout  = time.Minute
	retryInterval = 100 * time.Millisecond
	dropTimeout   = 5 * time.Second
	// keepAlivePeriod is well below the two minutes after which a leader drops an idle restore.
	keepAlivePeriod = 20 * time.Second
)

// outcome is what a restore has done to a shard.
type outcome int

const (
	unchanged outcome = iota
	unknown           // END was sent and not refused
	replaced
)

func (o outcome) String() string {
	return [...]string{"unchanged", "unknown, either unchanged or replaced", "replaced"}[o]
}

// restoreSender uploads a backup to the current leader of one shard. It asks for the state of the restore and then
// performs the next step, so it can resume after any failure.
type restoreSender struct {
	admin      *clusterclient.Admin
	leader     *clusterclient.Leader
	file       *io.SectionReader
	onSent     func(bytes int64)
	id         uint64
	begun      bool   // the cluster has confirmed that this restore is in progress
	previousID uint64 // id of the last completed restore at that time
	awaited    bool   // the shard awaited a restore at that time
	ifAwaited  bool   // see Options
	steppedAt  time.Time
	partsSent  int
	outcome    outcome
	conn       *clusterclient.LeaderConn // set by connect
}

func newRestoreSender(a *clusterclient.Admin, file *io.SectionReader) *restoreSender {
	return &restoreSender{admin: a, leader: clusterclient.NewLeader(a), file: file, id: uint64(rand.Int64N(1<<62) + 1)}
}

// close asks the cluster to discard an unused upload. It is best effort: the cluster eventually does so by itself.
func (s *restoreSender) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dropTimeout)
	defer cancel()
	s.leader.Close()
	if s.begun && s.outcome != replaced && s.connect(ctx) == nil {
		_ = s.step("DROP", -1)
		s.leader.Close()
	}
}

// stage returns nil once the leader has loaded the backup.
func (s *restoreSender) stage(ctx context.Context) error { return s.run(ctx, false) }

// commit returns nil once the backup has replaced the data.
func (s *restoreSender) commit(ctx context.Context) error { return s.run(ctx, true) }

// keepAlive waits briefly. Now and then it sends an empty part, so that the leader does not drop the staged backup.
func (s *restoreSender) keepAlive(ctx context.Context) error {
	if !tick.Sleep(ctx, retryInterval) || time.Since(s.steppedAt) < keepAlivePeriod {
		return ctx.Err()
	}
	s.touch()
	return s.stage(ctx)
}

// touch sends an empty part if one is due.
func (s *restoreSender) touch() {
	if time.Since(s.steppedAt) >= keepAlivePeriod && s.step("PART", s.file.Size(), "") != nil {
		s.leader.Close() // A late reply would pass for that of the next step, which deals with the failure.
	}
}

func (s *restoreSender) run(ctx context.Context, commit bool) error {
	return s.retry(ctx, func() (bool, error) { return s.next(ctx, commit) })
}

// retry calls step until it is done, fails for good, or has made no progress for retryTimeout.
func (s *restoreSender) retry(ctx context.Context, step func() (done bool, err error)) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	loop := &retry.Loop{Patience: retryTimeout, Pause: retryInterval, Idempotent: true} // Each change follows a STATUS.
	return loop.Run(ctx, func() error {
		partsBefore := s.partsSent
		done, err := step()
		if s.partsSent > partsBefore { // One step may upload for hours before it fails.
			loop.Advanced()
		}
		switch {
		case done:
			return nil
		case err == nil:
			return retry.ErrProgress
		case s.outcome == unknown && errcode.Is(err, errcode.Loading): // The switch takes as long as it takes.
			loop.Advanced()
		case retry.MayPass(err):
			s.leader.Close()
		}
		return err
	})
}

func (s *restoreSender) status(ctx context.Context) (now resp.RestoreInfo, err error) {
	if err := s.connect(ctx); err != nil {
		return now, err
	}
	v, err := s.do("STATUS")
	if err != nil {
		return now, err
	}
	if err := json.Unmarshal([]byte(v.Str), &now); err != nil {
		return now, fmt.Errorf("status of the restore: %w", err)
	}
	return now, nil
}

// checkMemory returns the leader's reason, if any, to refuse keys that take the given memory.
func (s *restoreSender) checkMemory(ctx context.Context, memory int64, dropFirst bool) error {
	words := []string{"CHECK", strconv.FormatInt(memory, 10)}
	if dropFirst {
		words = append(words, "DROPFIRST")
	}
	return s.retry(ctx, func() (done bool, err error) {
		if err = s.connect(ctx); err == nil {
			_, err = s.do(words...)
		}
		return err == nil, err
	})
}

// next performs the next step.
func (s *restoreSender) next(ctx context.Context, commit bool) (done bool, err error) {
	now, err := s.status(ctx)
	if err != nil {
		return false, err
	}
	switch {
	case now.Restored == s.id:
		s.outcome = replaced
		return true, nil
	case now.ID != s.id && s.outcome == unknown && now.Restored != s.previousID:
		return false, errors.New("another restore has replaced the data in the meantime")
	case now.ID != s.id && s.begun:
		s.outcome = unchanged
		return false, errors.New("this restore was dropped, or another one has begun")
	case s.ifAwaited && !now.Awaited && s.outcome == unchanged:
		// This is asked again after BEGIN, from which on no other restore can end without dropping this one.
		return false, errors.New("the cluster has been restored in the meantime")
	case now.ID != s.id:
		return false, s.step("BEGIN", s.file.Size())
	case now.Problem != "":
		return false, errors.New(now.Problem)
	case now.Received < now.Bytes:
		s.begun, s.previousID, s.awaited = true, now.Restored, now.Awaited
		return false, s.send(ctx, now.Received)
	case !now.Loaded:
		terminal.Waiting(ctx, s.steppedAt, "the cluster is loading the backup")
		tick.Sleep(ctx, retryInterval)
		return false, nil
	case !commit:
		return true, nil
	}
	err = s.step("END", -1)
	if _, refused := errors.AsType[*clusterclient.Refusal](err); !refused || retry.MayPass(err) {
		s.outcome = unknown
	}
	return false, err
}

// send uploads the file starting at the given offset.
func (s *restoreSender) send(ctx context.Context, from int64) error {
	part := make([]byte, cluster.RestorePartBytesMax)
	for from < s.file.Size() && ctx.Err() == nil {
		n, err := s.file.ReadAt(part, from)
		if n == 0 {
			return fmt.Errorf("read at byte %d: %w", from, err)
		}
		if err := s.step("PART", from, string(part[:n])); err != nil {
			return err
		}
		from += int64(n)
		s.partsSent++
		s.onSent(int64(n))
	}
	return nil
}

// step sends one REDOUBT RESTORE subcommand. A negative n is omitted.
func (s *restoreSender) step(name string, n int64, more ...string) error {
	s.steppedAt = time.Now()
	words := []string{name, strconv.FormatUint(s.id, 10)}
	if n >= 0 {
		words = append(words, strconv.FormatInt(n, 10))
	}
	_, err := s.do(append(words, more...)...)
	return err
}

func (s *restoreSender) do(words ...string) (respclient.Value, error) {
	v, err := s.conn.Do(append([]string{"REDOUBT", "RESTORE"}, words...)...)
	if err != nil {
		return v, retry.Unsure(err)
	}
	return v, clusterclient.NodeError(v)
}

// connect dials the leader unless already connected.
func (s *restoreSender) connect(ctx context.Context) (err error) {
	s.conn, err = s.leader.Conn(ctx, 0)
	return retry.NotYet(err)
}
