package proxy

import (
	"cmp"
	"encoding/json"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// A client whose node is lost gets another one only with its next command, and then logs in again. Until then no node
// would know that its password is still needed. So the proxy names such clients to all nodes, with REDOUBT LINK IDLE.

const idleListPeriod = time.Second

// listIdle keeps Proxy.idle up to date until the proxy stops.
func (p *Proxy) listIdle() {
	for tick.Wait(p.running, idleListPeriod) {
		found := map[idleGroup]string{}
		for _, c := range p.allConns() {
			if login := c.heldLogin(); login != "" {
				host, _, _ := net.SplitHostPort(c.addr)
				group := idleGroup{login, host}
				found[group] = max(found[group], c.addr) // The same clients must give the same list, which is not sent again.
			}
		}
		p.idle.Store(new(encodeIdle(found)))
	}
}

func (c *conn) heldLogin() relay.HeldLogin {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.router == nil {
		return ""
	}
	return c.router.HeldLogin()
}

type idleGroup struct {
	login relay.HeldLogin
	host  string
}

// encodeIdle takes the address of one client for each group. If the list is too long it drops hosts before it drops
// passwords, because one host is enough to show that a password is in use.
func encodeIdle(found map[idleGroup]string) string {
	groups := slices.SortedFunc(maps.Keys(found), func(a, b idleGroup) int {
		return cmp.Or(cmp.Compare(a.login, b.login), cmp.Compare(a.host, b.host))
	})
	list, further := []loginuse.Idle{}, []loginuse.Idle{}
	for i, group := range groups {
		user, password := group.login.Credentials()
		client := loginuse.Idle{User: user, Hash: acl.Hash(password), Addr: found[group]}
		if i > 0 && groups[i-1].login == group.login {
			further = append(further, client)
		} else {
			list = append(list, client)
		}
	}
	list = append(list, further...)
	for n := min(len(list), loginuse.IdleMax); ; n /= 2 {
		if text, _ := json.Marshal(list[:n]); len(text) <= loginuse.IdleBytesMax { // It has only strings.
			return string(text)
		}
	}
}
