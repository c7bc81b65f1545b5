package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// autoHost stands for this machine's host in join, so that all nodes can have the same file.
const autoHost = "auto"

var autoSettings = []string{"bind", "http-bind", "raft-addr", "raft-advertise", "resp-advertise"}

// ResolveAuto replaces the host "auto" in all settings by the result of find, which gets the addresses of join and the
// node's client ports. It does not call find if no setting has that host.
func (c *Config) ResolveAuto(find func(join, ports []string) (host string, err error)) error {
	for _, name := range autoSettings {
		words := strings.Fields(c.String(name))
		i := slices.IndexFunc(words, isAuto)
		if i < 0 {
			continue
		}
		if c.ownHost == "" {
			host, err := find(c.Words("join"), []string{c.String("port"), c.String("tls-port")})
			if err != nil {
				return fmt.Errorf("%s %s: %w", name, words[i], err)
			}
			c.ownHost = host
		}
		_, port, hasPort := strings.Cut(words[i], ":")
		words[i] = c.ownHost
		if hasPort {
			words[i] = net.JoinHostPort(c.ownHost, port)
		}
		if err := c.Derive(name, strings.Join(words, " ")); err != nil {
			return err
		}
		// Peers would otherwise dial the IP address of a host name, which its certificate may lack.
		if name == "raft-addr" && c.String("raft-advertise") == "" {
			if err := c.Derive("raft-advertise", words[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

func isAuto(addr string) bool {
	host, _, _ := strings.Cut(addr, ":")
	return strings.EqualFold(host, autoHost)
}

// IsOwnAddr reports whether host:port has the host for which "auto" stands.
func (c *Config) IsOwnAddr(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host != "" && host == c.ownHost
}

// ReplacesName reports whether host is the IP address that "auto" stands for in place of a name of join.
func (c *Config) ReplacesName(host string) bool {
	return host != "" && host == c.ownHost && !slices.ContainsFunc(c.Words("join"), c.IsOwnAddr)
}

// AnnouncesAuto reports whether the other nodes are to dial the host "auto". It must be called before ResolveAuto.
func (c *Config) AnnouncesAuto() bool {
	return isAuto(cmp.Or(c.String("raft-advertise"), c.String("raft-addr")))
}

// OwnName returns a name for the node that no other address of join would give, or "" if no setting was "auto".
func (c *Config) OwnName() string {
	neighbors := slices.DeleteFunc(slices.Clone(c.Words("join")), func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr)
		return host != c.ownHost
	})
	if c.ownHost != "" && len(neighbors) > 1 {
		return c.NameWithPort(c.ownHost)
	}
	return c.ownHost
}

// NameWithPort returns what OwnName makes of a host that has several nodes.
func (c *Config) NameWithPort(host string) string {
	return fmt.Sprintf("%s-%d", host, max(c.Int("port"), c.Int("tls-port")))
}

// Derive gives a setting a value that the node has worked out. It runs no hook, and Rewrite does not save the value.
func (c *Config) Derive(name, text string) error {
	s, cell := c.mustLookup(name)
	v, err := s.parse(nil, []string{text})
	if err != nil {
		return fmt.Errorf("%w: %s", ErrInvalidValue, s.explain(name, []string{text}, err))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	v.given = cell.givenValue()
	cell.store(v)
	return nil
}

// Given reports whether the operator has set a setting, even if to its default. A derived value does not count.
func (c *Config) Given(name string) bool {
	_, cell := c.mustLookup(name)
	return cell.givenValue() != parsedDefaults[byName[name].index]
}

// givenValue returns the value that the setting has apart from Derive.
func (c *cell) givenValue() *value { return c.val.Load().asGiven() }

func (v *value) asGiven() *value { return cmp.Or(v.given, v) }
