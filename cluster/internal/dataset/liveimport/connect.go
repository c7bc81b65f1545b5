package liveimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

func (im *Importer) dialSource(ctx context.Context, from fsm.ImportSource) (*psync.Link, error) {
	_, port, _ := net.SplitHostPort(im.cfg.Host.RespAddr())
	return psync.Dial(ctx, psync.Options{
		Addr: sourceAddr(from), User: from.User, Password: from.Password, DefaultAuth: im.cfg.SourceAuth,
		TLS: from.TLS, TLSConfig: im.cfg.SourceTLS, ListeningPort: port, Received: &im.received,
	})
}

// openSource connects to a prospective source and checks it.
func (im *Importer) openSource(ctx context.Context, from fsm.ImportSource) (*psync.Link, error) {
	l, err := im.dialSource(ctx, from)
	if err != nil {
		return nil, err
	}
	if err = l.CheckSource(); err == nil {
		err = im.checkNotOwnReplica(l)
	}
	if err == nil {
		err = im.checkSourceSize(l)
	}
	if err == nil {
		err = im.checkSourceSettings(l)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// checkSourceSize refuses a source whose data do not fit. They take about as much here as there.
func (im *Importer) checkSourceSize(l *psync.Link) error {
	if im.cfg.Capacity.Lowest() == 0 {
		return nil
	}
	info, err := l.Do("INFO", "memory")
	if errors.As(err, new(psync.ReplyError)) {
		return nil // The user may run PSYNC but not INFO. checkCapacity still applies.
	}
	if err != nil {
		return err
	}
	return im.cfg.Capacity.CheckImport("its data", psync.DataBytes(info))
}

// checkSourceSettings refuses a source whose time series have other defaults, since its commands are run again here.
func (im *Importer) checkSourceSettings(l *psync.Link) error {
	var broken error
	ask := func(command ...string) []string {
		words, err := l.DoFlat(command...)
		if !errors.As(err, new(psync.ReplyError)) { // The user may run PSYNC and nothing else.
			broken = cmp.Or(broken, err)
		}
		return words
	}
	if !seriesinfo.HasModule(ask) {
		return broken
	}
	err := seriesinfo.CheckSource(ask)
	if errors.Is(err, seriesinfo.ErrUnchecked) {
		im.cfg.Log.Warn("the import source was not fully checked", "err", err)
		return broken
	}
	return cmp.Or(broken, err)
}

// checkCapacity blocks an import that has filled the nodes. It can neither evict keys nor refuse a write.
func (im *Importer) checkCapacity() error {
	if err := im.cfg.Capacity.CheckImport("the data imported so far", im.cfg.Machine.PlannedMemory()); err != nil {
		return fmt.Errorf("%w: %w. Give the nodes more memory, or abort the import (redoubt import --stop)",
			errBlocked, err)
	}
	return nil
}

// checkNotOwnReplica refuses a Redis that replicates this cluster, as Sentinels arrange for a former source. The import
// would flush the data here, and thereby there too.
func (im *Importer) checkNotOwnReplica(l *psync.Link) error {
	info, err := l.Do("INFO", "replication")
	if errors.As(err, new(psync.ReplyError)) {
		im.cfg.Log.Warn("the import source refuses INFO, so its role, size and ts-* settings are not checked", "err", err)
		return nil
	}
	field := func(name string) string {
		_, after, _ := strings.Cut(info, name+":")
		value, _, _ := strings.Cut(after, "\r\n")
		return value
	}
	master := net.JoinHostPort(field("master_host"), field("master_port"))
	if _, isMember := im.cfg.Host.NodeIDAt(master); isMember && err == nil {
		return errors.New("it is a replica of this cluster")
	}
	return err
}

// offer saves an open link for the first session of the import identified by by, and closes any earlier one. l may be
// nil.
func (im *Importer) offer(l *psync.Link, by uint64) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if im.offered != nil {
		_ = im.offered.Close()
	}
	im.offered, im.offeredBy = l, by
}

func (im *Importer) takeOffered(by uint64) *psync.Link {
	im.mu.Lock()
	defer im.mu.Unlock()
	l := im.offered
	if l == nil || im.offeredBy != by {
		return nil
	}
	im.offered = nil
	return l
}

// connect returns the link that Start opened, or dials the source or the replica promoted in its place.
func (s *session) connect(ctx context.Context) (*psync.Link, error) {
	if l := s.im.takeOffered(s.state.By); l != nil {
		l.CloseWith(ctx)
		return l, nil
	}
	if isReplica(&s.state) {
		return s.dialMaster(ctx)
	}
	to := s.im.promoted.Load()
	if to == nil || *to == s.state.ImportSource {
		return s.im.dialSource(ctx, s.state.ImportSource)
	}
	l, err := s.im.dialSource(ctx, *to)
	if err != nil {
		return nil, err
	}
	if err := s.switchSource(l, to); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return l, nil
}

// SourcePromoted reports that a Sentinel has promoted a replica of the import's source. The import continues from
// there, or stops with an explanation.
func (im *Importer) SourcePromoted(host string, port int) {
	state := im.cfg.Machine.Import()
	if !im.leading() || state == nil {
		return
	}
	to := state.ImportSource
	if host != to.Host && port == to.Port {
		if ips, err := net.LookupHost(to.Host); err == nil && slices.Contains(ips, host) {
			host = to.Host // Sentinels report IP addresses
		}
	}
	to.Host, to.Port = host, port
	if last := im.promoted.Swap(&to); last != nil && *last == to || last == nil && to == state.ImportSource {
		return
	}
	im.cfg.Log.Warn("a Sentinel has promoted a new import source",
		"was", sourceAddr(state.ImportSource), "is", sourceAddr(to))
	im.mu.Lock()
	defer im.mu.Unlock()
	if im.conn != nil {
		_ = im.conn.Close()
	}
}

var errOtherData = fmt.Errorf("%w: its replication id is not that of the import's source", errBlocked)

// switchSource logs a new source after checking that it has the same data. A promoted replica keeps its former master's
// replication ID.
func (s *session) switchSource(l *psync.Link, to *fsm.ImportSource) error {
	info, err := l.Do("INFO", "replication")
	if err != nil {
		return err
	}
	if !strings.Contains(info, "role:master") {
		return fmt.Errorf("%s is the import's new source, but is not a master yet", sourceAddr(*to))
	}
	id := s.state.ReplID
	if id != "" && !strings.Contains(info, "master_replid:"+id) && !strings.Contains(info, "master_replid2:"+id) {
		return fmt.Errorf("%s: %w", sourceAddr(*to), errOtherData)
	}
	s.newSource = to
	defer func() { s.newSource = nil }()
	return s.apply(s.state.ImportPosition, false, false)
}
