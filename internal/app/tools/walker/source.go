package walker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
)

// Source tracks the servers that hold the keys, and keeps a connection to each. It belongs to one goroutine.
type Source struct {
	// Masters own the slots, and Others are the remaining nodes of a cluster that are up. Discover replaces both slices.
	Masters, Others []Node
	// Cluster is set if the masters were found by their slots.
	Cluster bool
	// Leaderless is set if the only master is a node of Redoubt that knows no leader, so that its keys may be outdated.
	Leaderless bool
	// StandIns lets Discover put a follower in the place of a master of Redoubt that does not answer. Its keys may be
	// outdated, so the caller sets this once it has waited for an election, and checks each master itself.
	StandIns bool

	opts  Options
	given []string
	conns map[string]*Conn
	// bySlots is set if CLUSTER NODES is refused, or has addresses that cannot be reached from here.
	bySlots bool
	// standIn has the follower that was last taken for a master, which spares another wait for that master.
	standIn map[string]string
}

// Open finds the masters through the first address that leads to them. Each address has a port.
func Open(ctx context.Context, addrs []string, o Options) (*Source, error) {
	if len(addrs) == 0 {
		return nil, errors.New("the source has no address")
	}
	if len(o.Given) == 0 {
		o.Given = addrs
	}
	if o.User != "" {
		o.Password = cmp.Or(o.Password, o.SparePassword)
	}
	o.Warn = once(o.Warn)
	s := &Source{opts: o, given: addrs, conns: map[string]*Conn{}}
	err := s.Discover(ctx)
	if o.Password == "" && o.SparePassword != "" && s.wantsLogin(err) {
		s.Disconnect()
		o.User, o.Password = o.SpareUser, o.SparePassword
		s = &Source{opts: o, given: addrs, conns: s.conns}
		err = s.Discover(ctx)
	}
	if err != nil {
		s.Disconnect()
		return nil, err
	}
	return s, nil
}

func once(warn func(string)) func(string) {
	told := map[string]bool{}
	return func(text string) {
		if warn != nil && !told[text] {
			told[text] = true
			warn(text)
		}
	}
}

// wantsLogin reports whether a discovery was refused, or has found a default user with few rights.
func (s *Source) wantsLogin(err error) bool {
	for _, c := range s.conns {
		err = cmp.Or(err, c.InfoRefusal)
	}
	return errcode.Is(err, errcode.NoAuth, errcode.NoPerm)
}

// Access returns the options with which the source is reached, including the login that it has taken.
func (s *Source) Access() clusterclient.Options { return s.opts.Options }

// Conn returns the connection to a server. After a failure the caller must disconnect.
func (s *Source) Conn(ctx context.Context, addr string) (*Conn, error) {
	if s.conns[addr] == nil {
		c, err := Dial(ctx, addr, s.opts)
		if err != nil {
			return nil, err
		}
		c.Timeout = clusterclient.ReplyTimeout
		_, _ = c.Do("CLIENT", "NO-TOUCH", "ON") // Reading all keys should not disturb eviction. Older servers refuse this.
		_ = clusterclient.Introduce(c.Conn)     // The next command reports a broken connection.
		s.conns[addr] = c
	}
	return s.conns[addr], nil
}

// Fresh is like Conn, but with current INFO.
func (s *Source) Fresh(ctx context.Context, addr string) (*Conn, error) {
	if c := s.conns[addr]; c != nil {
		if err := c.RefreshInfo(); err != nil {
			return nil, err
		}
	}
	return s.Conn(ctx, addr)
}

// Disconnect closes all connections. The source can still be used.
func (s *Source) Disconnect() {
	for _, c := range s.conns {
		_ = c.Close() // Nothing was written.
	}
	clear(s.conns)
}

// Discover looks for the masters again. It asks the given addresses, and then the nodes that it has heard of.
func (s *Source) Discover(ctx context.Context) (first error) {
	for _, addr := range s.candidates() {
		err := s.discoverAt(ctx, addr)
		if err == nil {
			return nil
		}
		first = cmp.Or(first, err)
		s.Disconnect()
	}
	return first
}

// candidates begins with the masters of a cluster, since the address that was given may be that of a node which has
// failed, and each new attempt there would take its time. A stand-in, however, may know less than the given node.
func (s *Source) candidates() (addrs []string) {
	if !s.Cluster || len(s.standIn) > 0 {
		addrs = slices.Clone(s.given)
	}
	add := func(addr string) {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	for _, n := range slices.Concat(s.Masters, s.Others) {
		add(n.Addr)
	}
	for _, addr := range s.given {
		add(addr)
	}
	return addrs
}

func (s *Source) discoverAt(ctx context.Context, addr string) error {
	connect := s.Fresh
	if s.Cluster { // A server remains a node of a cluster for as long as the connection lasts.
		connect = s.Conn
	}
	c, err := connect(ctx, addr)
	if err != nil {
		return err
	}
	v, cluster, leaderless := singleView(addr), false, false
	switch {
	case c.IsSentinel():
		v, err = s.viewOfSentinel(ctx, c)
	case c.IsCluster() && !s.opts.AsNamed:
		cluster = true
		v, err = s.viewOfCluster(ctx, c)
		if err == nil && s.StandIns && c.IsRedoubt() {
			err = s.replaceSilent(ctx, v)
		}
	case c.IsRedoubt() && c.Info["role"] != "master":
		v, leaderless, err = s.viewOfFollower(ctx, addr)
	}
	if err == nil {
		s.Masters, s.Others, s.Cluster, s.Leaderless = v.masters, v.others, cluster, leaderless
	}
	return err
}

func (s *Source) viewOfSentinel(ctx context.Context, c *Conn) (view, error) {
	addr, err := c.MonitoredMaster()
	if err != nil {
		return view{}, err
	}
	if _, err := s.Conn(ctx, addr); err != nil {
		return view{}, fmt.Errorf("the master of the Sentinel %s: %w", c.Addr, err)
	}
	return singleView(addr), nil
}

// viewOfFollower prefers the leader, because a follower may lag. Some nodes can name none, like the server of an
// archive's moment.
func (s *Source) viewOfFollower(ctx context.Context, addr string) (v view, leaderless bool, err error) {
	admin := clusterclient.Admin{Addr: addr, Options: s.opts.Options}
	st, err := admin.QuickStatus(ctx, addr)
	if err != nil {
		return singleView(addr), s.conns[addr].Info["master_link_status"] != "up", nil
	}
	leader, led := st.Leader()
	if s.opts.AsNamed {
		return singleView(addr), !led, nil
	}
	if led {
		if err := admin.RefuseOtherLeader(ctx, st, leader); err != nil {
			return view{}, false, err
		}
		addr = leader.RespAddr
	}
	v = singleView(addr)
	for _, m := range st.Members {
		if m.RespAddr != addr && m.RespAddr != "" && !m.Witness {
			v.others = append(v.others, Node{Addr: m.RespAddr})
		}
	}
	return v, !led, nil
}

// viewOfCluster decides at its first success which of the two commands it goes by.
func (s *Source) viewOfCluster(ctx context.Context, c *Conn) (view, error) {
	if s.bySlots || c.IsRedoubt() {
		return c.viewBySlots()
	}
	byNodes, err := c.viewByNodes(s.opts.TLS) // Certificates usually have host names.
	if err != nil && !isUnavailable(err) || err == nil && (s.Cluster || s.reaches(ctx, byNodes)) {
		return byNodes, err
	}
	bySlots, slotsErr := c.viewBySlots()
	if err == nil && (slotsErr != nil || sameAddrs(byNodes, bySlots) || !s.reaches(ctx, bySlots)) {
		return byNodes, nil
	}
	s.bySlots = slotsErr == nil
	return bySlots, slotsErr
}

func (s *Source) reaches(ctx context.Context, v view) bool {
	return !slices.ContainsFunc(v.masters, func(m Node) bool {
		_, err := s.Conn(ctx, m.Addr)
		return err != nil
	})
}

func sameAddrs(a, b view) bool {
	return slices.EqualFunc(a.masters, b.masters, func(m, n Node) bool { return m.Addr == n.Addr })
}

// ErrUnsettled is the error of a cluster whose keys may be missed by a scan of its masters.
var ErrUnsettled = retry.NotYet(errors.New("the source is resharding or failing over"))

// CheckSettled fails unless the masters agree with Masters on their slots, and move none. Only then is every key of the
// source on one of them.
func (s *Source) CheckSettled(ctx context.Context) error {
	if !s.Cluster {
		return nil
	}
	for _, m := range s.Masters {
		c, err := s.Conn(ctx, m.Addr)
		if err != nil {
			return err
		}
		if s.StandIns && c.IsRedoubt() && c.Info["raft_state"] != nodestate.Leader {
			// It moves no slots, and may know of no master.
			continue
		}
		v, err := c.viewWithMoves()
		switch {
		case err != nil:
			return err
		case !v.moving.Empty():
			return fmt.Errorf("%w: %s has half moved the slots %s, which redis-cli --cluster fix completes if nothing else does",
				ErrUnsettled, m.Addr, v.moving)
		case !slices.EqualFunc(v.masters, s.Masters, func(a, b Node) bool { return a.ID == b.ID && a.Slots == b.Slots }):
			return fmt.Errorf("%w, according to %s", ErrUnsettled, m.Addr)
		}
	}
	return nil
}

func (c *Conn) viewWithMoves() (view, error) {
	if c.IsRedoubt() { // It hands over whole slots.
		return c.viewBySlots()
	}
	v, err := c.viewByNodes(false)
	if !isUnavailable(err) {
		return v, err
	}
	c.warnf("the source refuses CLUSTER NODES, so it is not known whether a slot is half moved")
	return c.viewBySlots()
}

// Owner returns the address of the master of a key.
func (s *Source) Owner(key string) string {
	slot := slots.Of([]byte(key))
	for i := range s.Masters {
		if s.Masters[i].Slots.Has(slot) {
			return s.Masters[i].Addr
		}
	}
	return s.given[0]
}
