package dataset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/content"
)

// masters has a connection to the owner of every slot. A server without shards owns all.
type masters struct {
	admin *clusterclient.Admin
	seeds []string // the nodes that can be asked for the owners
	nodes []*node
}

type node struct {
	addr   string
	slots  slots.Set
	conn   *respclient.Conn
	server content.Server
}

// findMasters uses the spare login only where it is needed, because it may be meant for another server.
func findMasters(ctx context.Context, e clusterclient.Endpoint, spare clusterclient.Options) (*masters, error) {
	m := &masters{admin: &clusterclient.Admin{Addr: e.Addr, Options: e.Options}}
	login := &m.admin.Options
	if e.User != "" {
		login.Password = cmp.Or(e.Password, spare.Password)
	}
	if err := m.admin.ChooseAddr(); err != nil {
		return nil, err
	}
	m.seeds = m.admin.Given()
	err := m.connect(ctx)
	refusal, _ := errors.AsType[respclient.ReplyError](err)
	if login.Password == "" && (strings.HasPrefix(string(refusal), "NOAUTH") || strings.HasPrefix(string(refusal), "NOPERM")) {
		if spare.Password == "" {
			return nil, clusterclient.ErrPassword
		}
		login.User, login.Password = spare.User, spare.Password
		err = m.connect(ctx)
	}
	return m, err
}

// connect replaces all connections with new ones to the present owners.
func (m *masters) connect(ctx context.Context) error {
	m.Close()
	owners, err := m.owners(ctx)
	if err != nil {
		return err
	}
	var nodes []*node
	for _, addr := range slices.Sorted(maps.Keys(owners)) {
		c, err := clusterclient.Dial(ctx, addr, m.admin.Options)
		if err != nil {
			closeAll(nodes)
			return err
		}
		_, _ = c.Do("CLIENT", "NO-TOUCH", "ON") // Reading all keys should not disturb eviction. Older servers refuse this.
		nodes = append(nodes, &node{addr, owners[addr], c, content.OnConn(c)})
	}
	m.nodes = nodes
	return nil
}

func (m *masters) Close() { closeAll(m.nodes) }

func closeAll(nodes []*node) {
	for _, n := range nodes {
		_ = n.conn.Close() // Nothing was written.
	}
}

func (m *masters) owners(ctx context.Context) (_ map[string]slots.Set, first error) {
	for _, seed := range m.seeds {
		owners, err := m.ask(ctx, seed)
		if err == nil {
			return owners, nil
		}
		first = cmp.Or(first, err)
	}
	return nil, first
}

func (m *masters) ask(ctx context.Context, seed string) (map[string]slots.Set, error) {
	c, err := clusterclient.Dial(ctx, seed, m.admin.Options)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	v, err := c.Do("INFO")
	if err != nil {
		return nil, m.admin.Options.DiagnoseNoReply(ctx, seed, err)
	}
	if v.IsError() {
		return nil, respclient.ReplyError(v.Str)
	}
	info := respclient.ParseInfo(v.Str)
	if info["sentinel_masters"] != "" {
		return nil, errors.New("this is a Sentinel; name its master")
	}
	if info["cluster_enabled"] == "1" {
		if v, err = respclient.Check(c.Do("CLUSTER", "SLOTS")); err != nil {
			return nil, err
		}
		return m.parseSlots(v, seed)
	}
	// A follower may lag. It is read only if it cannot name a leader, like the server of an archive's moment.
	if info["redoubt_version"] != "" && info["role"] != "master" {
		if st, err := m.admin.QuickStatus(ctx, seed); err == nil {
			for _, member := range st.Members {
				m.addSeed(member.RespAddr)
				if member.ID == st.LeaderID {
					seed = member.RespAddr
				}
			}
		}
	}
	return map[string]slots.Set{seed: slots.All()}, nil
}

func (m *masters) addSeed(addr string) {
	if !slices.Contains(m.seeds, addr) {
		m.seeds = append(m.seeds, addr)
	}
}

// parseSlots reads rows of a first slot, a last slot, a master and its replicas. An empty host is that of the seed.
func (m *masters) parseSlots(v respclient.Value, seed string) (map[string]slots.Set, error) {
	seedHost, _, _ := net.SplitHostPort(seed)
	owners, missing := map[string]slots.Set{}, slots.All()
	for _, row := range v.Elems {
		if len(row.Elems) < 3 {
			return nil, respclient.ErrProtocol
		}
		owned, err := slots.Parse(row.Elems[0].Text() + "-" + row.Elems[1].Text())
		if err != nil {
			return nil, err
		}
		for i, member := range row.Elems[2:] {
			if len(member.Elems) < 2 {
				return nil, respclient.ErrProtocol
			}
			addr := net.JoinHostPort(cmp.Or(member.Elems[0].Str, seedHost), member.Elems[1].Text())
			m.addSeed(addr)
			if i == 0 {
				owners[addr] = owners[addr].Union(owned)
			}
		}
		missing = missing.Minus(owned)
	}
	if !missing.Empty() {
		return nil, fmt.Errorf("no master has the slots %v", missing)
	}
	return owners, nil
}
