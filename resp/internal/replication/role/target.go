package role

import (
	"context"
	"net"
	"slices"
	"strconv"

	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

// Target is the node at an address that an operator has given. The zero value stands for any member.
type Target struct {
	// Given is that address, as host:port.
	Given string
	// Member is set if the node is one. ID is its id, if the backend tells it.
	Member bool
	ID     string
	// Addr is how the backend knows the node: by the address that it announces, unless another member announces that too
	// or it is no member. Addr is then Given.
	Addr string
}

// IsAny reports whether the target is the zero value.
func (t Target) IsAny() bool { return t.Addr == "" }

// Is reports whether the target is the node with an id and an announced address.
func (t Target) Is(id, respAddr string) bool {
	if t.ID != "" {
		return t.ID == id
	}
	return t.Addr == respAddr
}

// FindTarget finds the member that serves clients at an address, under whichever name. It may ask the other members.
func (v *View) FindTarget(ctx context.Context, host string, port int) Target {
	given := net.JoinHostPort(host, strconv.Itoa(port))
	id, announced, member := v.backend.FindMember(ctx, given)
	t := Target{Given: given, Member: member, ID: id, Addr: given}
	if member && v.countAnnouncers(announced) == 1 {
		t.Addr = announced
	}
	return t
}

// resolve returns host:port for each address of a host name, or nothing if it has none.
func resolve(ctx context.Context, addr string) (all []string) {
	host, port, _ := net.SplitHostPort(addr)
	ips, _ := net.DefaultResolver.LookupHost(ctx, host)
	for _, ip := range ips {
		all = append(all, net.JoinHostPort(ip, port))
	}
	return all
}

func (v *View) countAnnouncers(addr string) (count int) {
	if v.OwnAddr() == addr {
		count++
	}
	for _, r := range v.backend.Replicas() {
		if r.RespAddr == addr {
			count++
		}
	}
	return count
}

// masterName is the address by which an operator has last named this node's master, and what that stood for.
type masterName struct {
	given    string
	resolved []string
}

// NameMaster makes INFO and ROLE give the master's host name as the operator has written it. Redis does so, and tools
// such as Ansible compare the two to see whether there is anything to do.
func (v *View) NameMaster(ctx context.Context, t Target) {
	v.masterName.Store(&masterName{t.Given, resolve(ctx, t.Given)})
}

// masterAddr returns the host and port under which the leader is shown. A name stands only for the address that the
// leader announces, since clients may not reach its other ones.
func (v *View) masterAddr(announced string) (host string, port int) {
	if name := v.masterName.Load(); name != nil && slices.Contains(name.resolved, announced) {
		return topology.SplitAddr(name.given)
	}
	return topology.SplitAddr(announced)
}
