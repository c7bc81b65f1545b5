package join

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Config says which cluster a node is meant to be in.
type Config struct {
	// Settings has those that do not follow from the other fields.
	Settings life.Settings
	// Addrs has the client addresses of join and replicaof. A host name stands for all its addresses.
	Addrs []string
	// Size returns cluster-size, or 0 if it is not set. Any goroutine may call it.
	Size func() int

	Dir          string   // the data directory
	IgnoredFiles []string // the operator's files, which do not become former data
	FreeBytesMin uint64   // the disk space that a node needs besides its data
	// MarkPath is the file that says which cluster has had Dir, or "" if there is no place for one.
	MarkPath string
	// CheckDir fails if Dir no longer leads to the directory about which the Joiner decides.
	CheckDir func() error

	// Ask sends one command to a client port, and returns soon after ctx ends. serverName, if not empty, is the name to
	// verify with TLS. An error reply is returned both as the value and as an error. Calls may overlap.
	Ask    func(ctx context.Context, addr, serverName string, words ...string) (respclient.Value, error)
	Logger *slog.Logger
}

// ErrDenied must be in the error of Config.Ask if the other node has refused the login.
var ErrDenied = errors.New("the login is refused")

// These errors stop a node because of a verdict. Joiner.Conclude takes them once the data directory is closed.
var (
	errHalfSetAside = errors.New("this node was stopped while it set its data aside")
	ErrLeavesUnused = errors.New("this node leaves its unused cluster")
	ErrComeback     = errors.New("this node was removed from its cluster, and joins it again as a new member")
	ErrServerID     = errors.New("this node has another server id")
)

// Restarts reports whether an error has stopped a node that is to start again after Joiner.Conclude.
func Restarts(err error) bool {
	return errors.Is(err, ErrLeavesUnused) || errors.Is(err, ErrComeback) || errors.Is(err, ErrServerID)
}

// Joiner takes the steps that need a closed data directory.
type Joiner struct {
	cfg   Config
	log   *slog.Logger
	names sync.Map // host names by resolved address
	// unused is set by Inspect if the directory is unused.
	unused bool
	// logged is the verdict that was last logged, and loggedAt when.
	logged   life.Verdict
	loggedAt time.Time
}

// New returns a Joiner. It starts nothing.
func New(cfg Config) *Joiner { return &Joiner{cfg: cfg, log: cfg.Logger} }

// Inspect reads what can be read only while the directory is closed. If it fails, the directory must not be opened.
func (j *Joiner) Inspect() error {
	if storage.QuarantineInterrupted(j.cfg.Dir) {
		return errHalfSetAside
	}
	j.unused = isUnused(j.cfg.Dir)
	return nil
}

// Conclude decides what follows a failed start, or a stop of which Restarts is true. If it returns nil, the node is to
// start again, perhaps on an empty directory.
func (j *Joiner) Conclude(cause error) error {
	f := j.closedFacts(cause)
	for began := time.Now(); ; f.Listened = time.Since(began) {
		v := life.Decide(&f)
		j.logVerdict(v, "err", cause)
		if v.Asks || f.Directory.Fault == life.Renamed && f.Directory.Contents == life.Unused {
			self := life.Self{NodeID: f.Settings.NodeID, ClusterID: f.Directory.ClusterID, Process: notRunning}
			f.Others = life.Hear(self, j.askAll(context.Background(), j.joinAddrs(), statusTimeout))
			v = life.Decide(&f)
			j.logVerdict(v)
		}
		switch v.Action {
		case life.Exit:
			return withReason(cause, v.Why)
		case life.Reopen:
			return nil
		case life.StartOver:
			return j.startOver()
		case life.AskRemoval:
			if err := j.askRemoval(f.Others.Leader); err != nil {
				return fmt.Errorf("%w; rejoin is refused: %w", cause, err)
			}
		}
		time.Sleep(v.Pause)
	}
}

// notRunning stands for the process of a node that answers nobody.
const notRunning = "none"

func withReason(cause error, why string) error {
	if why == "" {
		return cause
	}
	return fmt.Errorf("%w; %s", cause, why)
}

func (j *Joiner) closedFacts(cause error) life.Facts {
	f := life.Facts{Stage: life.Closed, Settings: j.settings()}
	d := &f.Directory
	if d.Fault = faultOf(cause); d.Fault == life.OtherFault { // The disk may hang.
		return f
	}
	id, err := StoredIdentity(j.cfg.Dir)
	if err != nil {
		j.log.Warn("failed to read the cluster id from the data directory", "err", err)
	}
	d.ClusterID, d.FormerPath = id.ClusterID, j.formerPath()
	d.Contents = contentsOf(j.cfg.Dir)
	if d.Fault == life.Unusable && f.Settings.Rejoin {
		d.NoRoom = j.lackOfRoom()
	}
	return f
}

func faultOf(cause error) life.Fault {
	_, superseded := errors.AsType[*cluster.SupersededError](cause)
	_, forked := errors.AsType[*cluster.ForkError](cause)
	is := func(targets ...error) bool {
		return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(cause, target) })
	}
	switch {
	case is(errHalfSetAside):
		return life.HalfSetAside
	case is(ErrLeavesUnused):
		return life.LeavesUnused
	case is(ErrComeback):
		return life.LeavesRemoved
	case is(ErrServerID):
		return life.NewServerID
	case is(storage.ErrNodeIDChanged):
		return life.Renamed
	case superseded, forked, is(storage.ErrDamaged, storage.ErrLogStoreChanged, cluster.ErrLogGap):
		return life.Unusable
	}
	return life.OtherFault
}

func (j *Joiner) settings() life.Settings {
	s := j.cfg.Settings
	s.Size = j.cfg.Size()
	s.HasAddrs = len(j.joinAddrs()) > 0
	s.NamesOthers = len(j.cfg.Addrs) > 0
	s.JoinAddrs = digestsOf(j.cfg.Addrs)
	s.JoinDigest = life.DigestOf(strings.Join(slices.Sorted(slices.Values(j.cfg.Addrs)), " "))
	return s
}

// digestsOf returns a sorted set, in which an empty address has no digest.
func digestsOf(addrs []string) (digests []life.Digest) {
	for _, addr := range addrs {
		if addr != "" {
			digests = append(digests, life.DigestOf(addr))
		}
	}
	slices.Sort(digests)
	return slices.Compact(digests)
}

// startOver is the only place where a node's files become former data. It does nothing if other files have taken their
// place while the node asked its peers or stopped.
func (j *Joiner) startOver() error {
	if err := storage.QuarantineIf(j.cfg.CheckDir, j.cfg.Dir, j.cfg.IgnoredFiles...); err != nil {
		return fmt.Errorf("start over: %w", err)
	}
	j.log.Warn("this node's data is set aside until it has copied the cluster's", "in", j.formerPath())
	return nil
}

// askRemoval returns an error only if the leader refuses.
func (j *Joiner) askRemoval(leader life.Leader) error {
	ctx, cancel := context.WithTimeout(context.Background(), life.RejoinTimeout)
	defer cancel()
	reply, _ := j.ask(ctx, leader.LeaderAddr, "REDOUBT", "ADMIN", cluster.OpRemove, j.cfg.Settings.NodeID)
	if !reply.IsError() {
		return nil
	}
	refusal := strings.TrimPrefix(strings.TrimPrefix(reply.Str, "ERR "), "remote: ")
	return fmt.Errorf("%s, the leader, refuses to remove this node: %s", leader.LeaderID, refusal)
}

// lackOfRoom returns "" if there is space for a second copy of the data. The old files stay until the node catches up.
func (j *Joiner) lackOfRoom() string {
	size, err := storage.DiskUsage(j.cfg.Dir)
	if err != nil {
		return err.Error()
	}
	free, _, err := storage.DiskSpace(j.cfg.Dir)
	if want := uint64(size) + j.cfg.FreeBytesMin; err == nil && free < want { // Otherwise a lack shows during the copy.
		return fmt.Sprintf("the old files are kept until the new ones are complete, which takes %d MiB on the disk of %s, "+
			"and %d are free", want>>20, j.cfg.Dir, free>>20)
	}
	return ""
}

// logPeriod limits how often the same State is logged with another reason. A warning is repeated after warnPeriod.
const (
	logPeriod  = 10 * time.Second
	warnPeriod = time.Minute
)

func (j *Joiner) logVerdict(v life.Verdict, details ...any) {
	since := time.Since(j.loggedAt)
	stillWrong := v.Level >= slog.LevelWarn && v.Asks && since >= warnPeriod
	if v.Headline == "" || v.State == j.logged.State && (v.Why == j.logged.Why || since < logPeriod) && !stillWrong {
		return
	}
	j.logged, j.loggedAt = v, time.Now()
	details = append(details, "state", v.State)
	if v.Why != "" {
		details = append(details, "reason", v.Why)
	}
	if v.Advice != "" {
		details = append(details, "cure", v.Advice)
	}
	j.log.Log(context.Background(), v.Level, v.Headline, details...)
}
