package liveimport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

const (
	// entryBytesGoal and entryCallsGoal limit one entry. Larger entries delay heartbeats and readers: 1 MiB of small
	// keys can cost a busy cluster its leader, which restarts the full sync.
	entryBytesGoal = 256 << 10
	entryCallsGoal = 2000
	// valueBytesMax is the largest value of a dump that is imported by a single command.
	valueBytesMax = 4 << 20
	// obstacleRunesMax limits the description of an obstacle in the log.
	obstacleRunesMax = 500
	// headBytes is an upper bound on the size of a step without its commands.
	headBytes = 4 << 10
	tempKey   = "redoubt:import:part"
	ackPeriod = time.Second // as in Redis
)

// session is one connection to the source.
type session struct {
	im        *Importer
	state     fsm.Import // as of this session's last step
	by        uint64
	units     redisimport.Batch
	link      *psync.Link
	newSource *fsm.ImportSource // a new source for the next step to record, or nil
	exact     bool              // the source is a Redoubt that sends its exact stream
	// skipped counts what was skipped since the full sync began, including by earlier sessions.
	skipped fsm.ImportPosition
	// acked is the offset to acknowledge every second, or one of the constants below.
	acked atomic.Int64
}

const (
	// ackLoading sends a newline during the full sync, so that the source does not time out this replica.
	ackLoading = -1
	// ackNothing sends nothing. A source that delays its dump for more replicas would restart the delay on every
	// message.
	ackNothing = -2
)

// newSession returns nil if there is no import.
func newSession(im *Importer) *session {
	state := im.cfg.Machine.Import()
	if state == nil {
		return nil
	}
	s := &session{im: im, state: *state, by: im.cfg.Entropy(), skipped: state.ImportPosition}
	s.units = redisimport.Batch{
		DB: state.DB, DatabasesMax: im.cfg.Machine.Databases(), BytesMax: im.cfg.EntryBytesMax - headBytes,
	}
	return s
}

// runSession imports until the connection fails, leadership is lost or the import is asked to end.
func (im *Importer) runSession(term api.Term) error {
	s := newSession(im)
	if s == nil {
		return nil
	}
	if err := im.checkCapacity(); err != nil { // The source need not dump its data again in vain.
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	im.register(cancel)
	im.cfg.Group.Go(func() {
		defer cancel()
		select {
		case <-term.Ended:
		case <-im.cfg.Group.Closing():
		case <-ctx.Done():
		}
	})
	link, err := s.connect(ctx)
	if err != nil {
		return err
	}
	s.link = link
	s.acked.Store(ackNothing)
	defer link.Close()
	im.cfg.Group.Go(func() { s.ackLoop(ctx) })
	im.attach(link)
	return s.run()
}

// register records the function that ends the session.
func (im *Importer) register(cancel context.CancelFunc) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.cancel = cancel
	im.interruptLocked()
}

// attach registers the connection that End interrupts. It clears the read deadline, because ackLoop detects a
// silent source.
func (im *Importer) attach(link *psync.Link) {
	im.mu.Lock()
	defer im.mu.Unlock()
	_ = link.Conn.SetReadDeadline(time.Time{})
	im.conn, im.link.LastContact = link.Conn, time.Now()
	im.interruptLocked()
}

// ackLoop acknowledges the applied offset every second, and closes the connection if the source falls silent. Any
// byte is a sign of life: a source sends only newlines while it saves its dump, and one value may take minutes.
func (s *session) ackLoop(ctx context.Context) {
	defer s.link.Close()
	tick := time.NewTicker(ackPeriod)
	defer tick.Stop()
	heard := time.Now()
	for {
		select {
		case <-tick.C:
			s.ack()
			if s.link.Heard() {
				heard = time.Now()
			}
			// LastContact also advances while input that was read earlier is being applied.
			if _, link := s.im.State(); min(time.Since(heard), time.Since(link.LastContact)) > psync.ReplTimeout {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func (s *session) ack() {
	switch offset := s.acked.Load(); offset { // the reader notices a broken connection
	case ackNothing:
	case ackLoading:
		_ = s.link.Send("\n")
	default:
		_ = s.link.SendCommand("REPLCONF", "ACK", strconv.FormatInt(offset, 10))
	}
}

func (s *session) run() error {
	replID := s.state.ReplID
	if s.checkSame() != nil {
		replID = ""
	}
	answer, err := s.resume(replID)
	if err != nil {
		return s.noteIfBlocked(err)
	}
	s.acked.Store(ackLoading)
	var src io.Reader = s.link.Reader
	if answer.Full {
		s.im.cfg.Log.Info("starting a full sync from the import source",
			"source", sourceAddr(s.state.ImportSource), "replid", answer.ReplID, "offset", answer.Offset)
		if src, err = s.fullSync(answer); err != nil {
			return err
		}
	} else {
		s.state.ReplID = answer.ReplID
	}
	if err := s.checkSame(); err != nil {
		return err
	}
	s.im.updateLink(func(l *Link) {
		l.Up, l.LastContact, l.Problem, l.Blocked, l.Received = true, time.Now(), "", false, s.state.Offset
		l.obstacle = ""
	})
	s.acked.Store(s.state.Offset)
	s.ack() // After a dump that ends with a mark, the source sends nothing until it gets this.
	s.im.attach(s.link)
	return s.noteIfBlocked(s.follow(src))
}

// noteIfBlocked returns err, and logs it if it keeps the source's writes from arriving.
func (s *session) noteIfBlocked(err error) error {
	if isBlocked(err) {
		s.state.Obstacle = fmt.Sprintf("%.*s", obstacleRunesMax, err)
		s.im.blockedAt = new(s.state)
		s.im.recordObstacle()
	}
	return err
}

// recordObstacle logs why the stream cannot go on, so that a later leader knows of the missing writes even if the
// source is gone. The next position replaces the record. Run calls this again, since the entry may be lost.
func (im *Importer) recordObstacle() {
	at := im.blockedAt
	if at == nil {
		return
	}
	s := newSession(im)
	if s == nil || s.state.ID != at.ID || s.state.Step != at.Step || s.state.Obstacle != "" {
		im.blockedAt = nil
		return
	}
	_ = s.apply(at.ImportPosition, false, false) // The next call finds out whether it was applied.
}

// fullSync streams the source's dump into the log, and returns the reader of the commands that follow it.
func (s *session) fullSync(answer psync.PsyncReply) (rest io.Reader, err error) {
	src, size, mark, err := s.link.Payload() // The old copy stays until here, since the source may die as it saves.
	if err != nil {
		return nil, err
	}
	s.skipped = fsm.ImportPosition{}
	if err := s.apply(fsm.ImportPosition{}, true, false); err != nil {
		return nil, err
	}
	s.im.attach(s.link)
	s.im.updateLink(func(l *Link) { l.Up, l.LastContact, l.Total, l.Bytes, l.Keys = true, time.Now(), size, 0, 0 })
	o := redisimport.Options{RestoreBytesMax: min(valueBytesMax, s.units.BytesMax/2), Temp: tempKey, Replace: true}
	o.Level = uint32(s.im.cfg.Machine.Level())
	if s.state.SkipUnsupported {
		o.OnUnsupported = s.skipped.Skip
	}
	if s.exact { // A value that is built in parts cannot be exact.
		o.Exact, o.RestoreBytesMax = true, s.units.BytesMax/2
	}
	f, err := redisimport.OpenFile(src, o, s.addCopied)
	for more := err == nil; more && err == nil; {
		more, err = f.Next()
		s.im.updateLink(func(l *Link) { l.LastContact, l.Bytes, l.Keys = time.Now(), f.Offset(), f.Keys })
	}
	if err == nil {
		err = s.addIndexes(f)
	}
	if errors.Is(err, rdb.ErrUnsupported) {
		err = fmt.Errorf("%w. %s", err, skipHint)
	}
	if err != nil {
		return nil, fmt.Errorf("the first copy: %w", err)
	}
	rest = s.link.Reader // a dump of known size was read through a LimitReader
	if mark != "" {
		rest = f.Rest()
		end := make([]byte, len(mark))
		if _, err := io.ReadFull(rest, end); err != nil || string(end) != mark {
			return nil, fmt.Errorf("the first copy does not end with its mark: %w", errors.Join(psync.ErrProtocol, err))
		}
	}
	s.units.DB = f.StreamDB
	synced := fsm.ImportPosition{ReplID: answer.ReplID, Offset: answer.Offset, DB: f.StreamDB, Synced: true}
	err = s.apply(synced, false, false)
	if err == nil {
		s.im.cfg.Log.Info("full sync from the import source finished", "keys", f.Keys)
	}
	return rest, err
}

// addCopied takes a command of the full sync.
func (s *session) addCopied(c *redisimport.Call) error {
	switch {
	case c.Lacks == "" || isReplica(&s.state): // REPLICAOF has no way to accept a loss.
	case s.state.SkipUnsupported:
		s.skipped.Skip(c.DB, c.Key, c.Lacks)
	default:
		return fmt.Errorf("%w: %s", rdb.ErrUnsupported, c.Lacks)
	}
	if err := s.units.AddCall(c); err != nil || !s.batchFull() {
		return err
	}
	return s.apply(fsm.ImportPosition{}, false, false)
}

// batchFull reports whether enough commands are buffered for an entry.
func (s *session) batchFull() bool {
	return len(s.units.Body) >= min(entryBytesGoal, s.units.BytesMax/2) || s.units.Calls >= entryCallsGoal
}

// streamBoundary is the position after the last complete command or transaction. Buffered commands can be applied up to
// there.
type streamBoundary struct {
	bytes, calls, db int
	offset           int64
}

// follow applies the source's command stream until reading fails.
func (s *session) follow(src io.Reader) error {
	c := redisimport.NewCommandReader(src, s.state.Offset, s.units.BytesMax)
	c.KeepProducers = true
	good := streamBoundary{db: s.units.DB, offset: s.state.Offset}
	for {
		args, err := c.Next()
		asked := false
		if err == nil {
			asked = isGetAck(args)
			err = s.addCommand(args, c)
		}
		if err != nil {
			s.units.Body, s.units.Calls = s.units.Body[:good.bytes], good.calls
			if good.offset == s.state.Offset {
				return err
			}
			return errors.Join(err, s.apply(s.positionAt(good), false, false))
		}
		if !s.units.Complete() {
			continue
		}
		good = streamBoundary{bytes: len(s.units.Body), calls: s.units.Calls, db: s.units.DB, offset: c.Offset()}
		if c.Buffered() && !s.batchFull() && !asked {
			continue
		}
		s.im.updateLink(func(l *Link) { l.LastContact, l.Received = time.Now(), good.offset })
		if err := s.apply(s.positionAt(good), false, false); err != nil {
			return err
		}
		if err := s.checkSame(); err != nil {
			return err
		}
		s.acked.Store(good.offset)
		good.bytes, good.calls = 0, 0
		if asked {
			s.ack()
		}
	}
}

// isGetAck recognizes REPLCONF GETACK, which the source sends when one of its clients calls WAIT.
func isGetAck(args [][]byte) bool {
	return len(args) > 1 && strings.EqualFold(string(args[0]), "replconf") &&
		strings.EqualFold(string(args[1]), "getack")
}

func (s *session) positionAt(g streamBoundary) fsm.ImportPosition {
	return fsm.ImportPosition{ReplID: s.state.ReplID, Offset: g.offset, DB: g.db, Synced: true}
}

// skipHint is the advice for a source that has values of an unsupported type.
const skipHint = "An import with --skip-unsupported skips such data"

func (s *session) addCommand(args [][]byte, c *redisimport.CommandReader) error {
	if fsm.Importable(args, s.im.cfg.Machine.Level()) {
		return s.units.Add(args)
	}
	hint := "Abort this import (redoubt import --stop), stop using the command on the source, and start again"
	// The command of a module may be one that this build has, and the cluster's level does not.
	if redisimport.IsUnsupported(args) || len(args) > 1 && slices.Contains(args[0], '.') {
		if s.state.SkipUnsupported {
			s.skipped.Skip(s.units.DB, args[1], fmt.Sprintf("the command %.32q", args[0]))
			return nil
		}
		hint = skipHint
	}
	return fmt.Errorf("%w: the source has run a command that is unknown here, at offset %d: %.64q. %s",
		errBlocked, c.StartOffset(), args[:min(len(args), 2)], hint)
}

// apply logs the buffered commands together with the resulting stream position. It waits while the disk is full.
func (s *session) apply(p fsm.ImportPosition, flush, end bool) error {
	if s.units.Calls > 0 {
		if err := s.im.checkCapacity(); err != nil {
			return err
		}
	}
	for s.im.cfg.Host.AwaitDisk(len(s.units.Body)) != nil {
		if !s.im.cfg.Group.Sleep(context.Background(), retryDelay) || !s.im.leading() {
			return command.ErrNotLeader
		}
	}
	p.Skipped, p.FirstSkipped = s.skipped.Skipped, s.skipped.FirstSkipped
	step := fsm.ImportStep{
		ID: s.state.ID, Step: s.state.Step, By: s.by, Position: p, Flush: flush, End: end, Source: s.newSource,
	}
	err := s.im.applyStep(&step, s.units.Body)
	s.units.Reset()
	if err != nil {
		return err
	}
	now := s.im.cfg.Machine.Import()
	if end && now == nil {
		return nil
	}
	if now == nil || now.ID != s.state.ID || now.Step != s.state.Step+1 || now.By != s.by {
		return errMoved
	}
	s.state = *now
	return nil
}
