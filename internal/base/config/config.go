// Package config defines all settings in one table, with their names, types, defaults and mutability. Configuration
// files (in redis.conf syntax), flags, CONFIG GET, CONFIG SET, CONFIG REWRITE and the reference page are derived from
// that table. The package does not know who uses the settings, and starts no goroutine.
//
// One goroutine calls New, ParseFile, ApplyFlags, ResolveAuto and Validate, in that order. After that every method is
// safe for concurrent use. Getters never block, so hooks may call them. Set, Rewrite and OnChange share a lock and must
// not be called from a hook.
//
// A getter panics if the setting does not exist or is of the wrong kind, since that is a programming error.
package config

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Config holds a value for every setting.
type Config struct {
	cells   []cell // indexed like the table; read without the lock
	ownHost string // set by ResolveAuto
	standIn bool   // set by NewStandIn
	// keepsPassword is set while the log has requirepass, and that of this node is the same thing.
	keepsPassword atomic.Bool

	mu         sync.Mutex // held by Set, Rewrite, OnChange and loading; guards the fields below and writes to cells
	hooks      [][]Hook   // indexed like the table
	file       string     // absolute path of the loaded file, if any
	leftovers  []string   // the result of Leftovers at the start; not changed afterwards
	directives []Directive
	dirFiles   map[string]string // the files of config-dir as they were last read
	renames    []Directive
	start      start
}

// cell holds one setting. kept.go explains its three values.
type cell struct {
	val        atomic.Pointer[value] // the node's own
	kept       atomic.Pointer[value] // nil unless the cluster keeps the setting
	configured atomic.Pointer[value] // nil if the configuration has no line or flag for it
	hooked     *value                // the kept value that the hooks know, or nil; Config.mu guards it
	// num repeats the number of the value in effect, so that hot paths read it with one atomic load.
	num atomic.Int64
	mu  sync.Mutex // orders the writers of num
}

func (c *cell) inEffect() *value { return cmp.Or(c.kept.Load(), c.val.Load()) }

func (c *cell) store(v *value) { c.replace(&c.val, v) }

func (c *cell) keep(v *value) { c.replace(&c.kept, v) }

func (c *cell) replace(which *atomic.Pointer[value], v *value) {
	c.mu.Lock()
	defer c.mu.Unlock()
	which.Store(v)
	c.num.Store(c.inEffect().num)
}

// Directive is a "user" or "rename-command" line, which other packages interpret.
type Directive struct {
	File string
	Line int // from 1
	Args []string

	unsaved bool // it comes from a pipe or the command line
}

// parsedDefaults are parsed once; values are never changed, so every Config may share them.
var parsedDefaults = defaultValues()

func defaultValues() []*value {
	vals := make([]*value, len(table))
	for i, s := range table {
		var old *value
		if s.merge {
			old = &value{}
		}
		v, err := s.parse(old, []string{s.Default})
		if err != nil {
			panic("config: default of " + s.Name + ": " + err.Error())
		}
		vals[i] = v
	}
	return vals
}

// New returns the defaults.
func New() *Config {
	c := &Config{cells: make([]cell, len(table)), hooks: make([][]Hook, len(table))}
	for i, v := range parsedDefaults {
		c.cells[i].store(v)
	}
	return c
}

// mustLookup looks up a setting and panics unless it exists and has one of the given kinds, if any.
func (c *Config) mustLookup(name string, kinds ...Kind) (*Setting, *cell) {
	r, ok := byName[name]
	if !ok {
		panic("config: no setting is named " + name)
	}
	s := table[r.index]
	if len(kinds) > 0 && !slices.Contains(kinds, s.Kind) {
		panic(fmt.Sprintf("config: %s has the wrong type for this getter", name))
	}
	return s, &c.cells[r.index]
}

// Bool reads a Bool.
func (c *Config) Bool(name string) bool {
	_, cell := c.mustLookup(name, Bool)
	return cell.num.Load() != 0
}

// Int reads an Int in its unit, an Octal, the index of an Enum or the bits of an EnumSet.
func (c *Config) Int(name string) int64 {
	_, cell := c.mustLookup(name, Int, Octal, Enum, EnumSet)
	return cell.num.Load()
}

// Bytes reads a Memory or, as -N for N percent, a Percent.
func (c *Config) Bytes(name string) int64 {
	_, cell := c.mustLookup(name, Memory, Percent)
	return cell.num.Load()
}

// Duration reads an Int that counts time. A negative number (slowlog-log-slower-than -1) is a negative duration.
func (c *Config) Duration(name string) time.Duration { return c.Live(name).Duration() }

// String reads any setting as CONFIG GET prints it.
func (c *Config) String(name string) string {
	s, cell := c.mustLookup(name)
	if s.expand != nil {
		return c.respAddr()
	}
	return cell.inEffect().text
}

// Words reads a setting of several words. The caller must not change the slice.
func (c *Config) Words(name string) []string {
	_, cell := c.mustLookup(name, Words, Special, EnumSet)
	return cell.inEffect().words
}

// OutputLimit reads client-output-buffer-limit.
func (c *Config) OutputLimit(class ClientClass) OutputLimit {
	_, cell := c.mustLookup("client-output-buffer-limit")
	return cell.inEffect().limits[class]
}

// ClusterEventsName is the name under which CONFIG GET and CONFIG SET reach the value of notify-keyspace-events that
// the log holds for all nodes. It is no setting, so no pattern matches it.
const ClusterEventsName = "cluster-notify-keyspace-events"

// ClusterPasswordName is the name under which CONFIG SET takes the hash of the cluster's requirepass, or "" for none.
// It is for tools: any node takes it, and the node's own requirepass stays as it is.
const ClusterPasswordName = "cluster-requirepass-hash"

// EventLetters returns notify-keyspace-events, including an "n" that String omits after "A".
func (c *Config) EventLetters() string {
	_, cell := c.mustLookup("notify-keyspace-events")
	return cell.inEffect().letters
}

// NodeTLS reports whether node-tls or its Redis equivalent is set.
func (c *Config) NodeTLS() bool { return c.Bool("node-tls") || c.Bool("tls-replication") }

// OffersNodeTLS reports whether the node has a certificate, and no setting says whether to use it between nodes. It
// then takes both TLS and plain text at its peer port.
func (c *Config) OffersNodeTLS() bool {
	return c.String("tls-cert-file") != "" && !slices.ContainsFunc(linkSettings, c.Given)
}

// JoinAddrs returns the addresses of join and replicaof as host:port. A stand-in's replicaof is not among them.
func (c *Config) JoinAddrs() []string {
	addrs := slices.Clone(c.Words("join"))
	if host := c.Words("replicaof"); len(host) == 2 && !c.standIn {
		addrs = append(addrs, net.JoinHostPort(host[0], host[1]))
	}
	return addrs
}

var writeTimeoutIndex, httpTLSIndex = byName["write-timeout-ms"].index, byName["http-tls"].index

// choiceMatters reports whether a setting can act differently once it is given, even with its default value.
func choiceMatters(index int) bool {
	return index == writeTimeoutIndex || index == followerReadsIndex || index == serveStaleIndex || index == httpTLSIndex
}

// StandaloneWriteTimeout returns how long a write may take at the standalone port. That is write-timeout-ms if it was
// set, to whatever value. The default there outlasts the replacement of a leader that hangs. It is still below 3 s,
// after which Sidekiq and Redisson send a write again.
func (c *Config) StandaloneWriteTimeout() time.Duration {
	v := c.cells[writeTimeoutIndex].val.Load()
	if v == parsedDefaults[writeTimeoutIndex] {
		return 2700 * time.Millisecond
	}
	return time.Duration(v.num) * time.Millisecond
}

// Live is a handle to a numeric setting for hot paths. Each read is one atomic load. The zero value is not usable.
type Live struct {
	num    *atomic.Int64
	period time.Duration
}

// Live returns a handle to a setting of any kind except Text, Words and Special.
func (c *Config) Live(name string) Live {
	s, cell := c.mustLookup(name, Bool, Int, Memory, Percent, Octal, Enum, EnumSet, Special)
	return Live{num: &cell.num, period: s.period()}
}

// Int returns the value in the setting's unit.
func (l Live) Int() int64 { return l.num.Load() }

// Bool reads a Bool.
func (l Live) Bool() bool { return l.num.Load() != 0 }

// Duration returns the value as a duration, saturating on overflow. It panics if the unit is not a time.
func (l Live) Duration() time.Duration {
	if l.period == 0 {
		panic("config: the setting is not a duration")
	}
	n := l.num.Load()
	if n > maxI64/int64(l.period) {
		return maxI64
	}
	return time.Duration(n) * l.period
}

// LogText returns a value for logging, masked if it is sensitive.
func (c *Config) LogText(name string) string {
	s, cell := c.mustLookup(name)
	if s.Sensitive && cell.val.Load().text != "" {
		return masked
	}
	return c.String(name)
}

const masked = "(hidden)"

// Users returns the arguments of the file's "user" lines, in order.
func (c *Config) Users() []Directive {
	c.mu.Lock()
	defer c.mu.Unlock()
	return withoutSaved(c.directives)
}

// Renames returns the file's "rename-command" lines, in order. Each has the old name and the new, possibly empty, one.
func (c *Config) Renames() []Directive {
	c.mu.Lock()
	defer c.mu.Unlock()
	return withoutSaved(c.renames)
}

// File returns the absolute path of the loaded file, or "".
func (c *Config) File() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.file
}
