package info

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/process/sysinfo"
)

// buildInfo identifies the build of this binary.
var buildInfo = sync.OnceValue(func() (b struct {
	revision string // 8 hex digits of the commit, zeros where unknown
	dirty    int
	id       string
}) {
	b.revision = "00000000"
	bi, ok := debug.ReadBuildInfo()
	if !ok {
		b.id = "0"
		return b
	}
	for _, s := range bi.Settings {
		switch {
		case s.Key == "vcs.revision" && len(s.Value) >= 8:
			b.revision = s.Value[:8]
		case s.Key == "vcs.modified" && s.Value == "true":
			b.dirty = 1
		}
	}
	h := fnv.New64a()
	_, _ = h.Write([]byte(bi.String()))
	b.id = strconv.FormatUint(h.Sum64(), 16)
	return b
})

// These are asked of the kernel only once. As in Redis, executable stays the same if the program's file is moved.
var (
	processID  = os.Getpid()
	osName     = sync.OnceValue(sysinfo.OSName)
	executable = sync.OnceValue(func() string {
		path, _ := os.Executable()
		return path
	})
)

// multiplexer names the polling API of the Go runtime.
func multiplexer() string {
	switch runtime.GOOS {
	case "linux":
		return "epoll"
	case "windows":
		return "iocp"
	}
	return "kqueue"
}

// RedisVersion is what a cluster reports until it has the level at which the version is in the log.
const RedisVersion = "7.0.15"

// LRUClockMax is the largest value of Redis's LRU clock, which has 24 bits of seconds.
const LRUClockMax = 1<<24 - 1

// Process identifies the running server.
type Process struct {
	Version, Mode, RunID string
	Started, Now         time.Time
	// RedisVersion is the version that the cluster reports. It defaults to the constant of that name.
	RedisVersion string
	// Port is shown as tcp_port instead of the data port, unless it is 0.
	Port int
}

// Server writes INFO server.
func (t *Text) Server(p Process, cfg *config.Config) {
	now, b := p.Now, buildInfo()
	up := int64(now.Sub(p.Started) / time.Second)
	t.Field("redis_version", cmp.Or(p.RedisVersion, RedisVersion))
	t.Field("redoubt_version", p.Version)
	t.Field("redis_git_sha1", b.revision)
	t.Field("redis_git_dirty", b.dirty)
	t.Field("redis_build_id", b.id)
	t.Field("redis_mode", p.Mode)
	t.Field("os", osName())
	t.Field("arch_bits", strconv.IntSize)
	t.Field("monotonic_clock", "Go runtime")
	t.Field("multiplexing_api", multiplexer())
	t.Field("atomicvar_api", "sync/atomic")
	t.Field("go_version", runtime.Version())
	t.Field("process_id", processID)
	t.Field("process_supervised", "no")
	t.Field("run_id", p.RunID)
	t.Field("tcp_port", cmp.Or(int64(p.Port), cfg.Int("port"), cfg.Int("tls-port")))
	t.Field("server_time_usec", now.UnixMicro())
	t.Field("uptime_in_seconds", up)
	t.Field("uptime_in_days", up/(24*3600))
	t.Field("hz", cfg.Int("hz"))
	t.Field("configured_hz", cfg.Int("hz"))
	t.Field("lru_clock", now.Unix()&LRUClockMax)
	t.Field("executable", executable())
	t.Field("config_file", cfg.File())
	t.zeros("io_threads_active")
	t.Field("availability_zone", cfg.String("zone"))
}

// Clients summarizes the open connections.
type Clients struct {
	Connected, Blocked, Timed, Tracking, Max int
	QueryMax, ReplyMax                       int64 // the largest buffers
	Subscribed, Watching, WatchedKeys        int
}

// Clients writes INFO clients.
func (t *Text) Clients(v Clients) {
	t.Field("connected_clients", v.Connected)
	t.zeros("cluster_connections")
	t.Field("maxclients", v.Max)
	t.Field("client_recent_max_input_buffer", v.QueryMax)
	t.Field("client_recent_max_output_buffer", v.ReplyMax)
	t.Field("blocked_clients", v.Blocked)
	t.Field("tracking_clients", v.Tracking)
	t.Field("clients_in_timeout_table", v.Timed)
	t.Field("pubsub_clients", v.Subscribed)
	t.Field("watching_clients", v.Watching)
	t.Field("total_watched_keys", v.WatchedKeys)
}

// CPU writes INFO cpu.
func (t *Text) CPU() {
	u := sysinfo.ResourceUsage()
	seconds := func(d time.Duration) string { return strconv.FormatFloat(d.Seconds(), 'f', 6, 64) }
	t.Field("used_cpu_sys", seconds(u.Sys))
	t.Field("used_cpu_user", seconds(u.User))
	t.Field("used_cpu_sys_children", seconds(u.SysChildren))
	t.Field("used_cpu_user_children", seconds(u.UserChildren))
	t.Field("used_cpu_sys_main_thread", seconds(u.SysMain))
	t.Field("used_cpu_user_main_thread", seconds(u.UserMain))
}

// Keyspace is one database's line of INFO keyspace.
type Keyspace struct {
	DB            int
	Keys, Expires int
	AvgTTLMillis  int64
	// FieldExpires counts the hashes that have fields with a deadline.
	FieldExpires int
}

// Keyspace writes INFO keyspace.
func (t *Text) Keyspace(dbs []Keyspace) {
	for _, k := range dbs {
		line := fmt.Sprintf("keys=%d,expires=%d,avg_ttl=%d", k.Keys, k.Expires, k.AvgTTLMillis)
		if t.Modern {
			line += ",subexpiry=" + strconv.Itoa(k.FieldExpires)
		}
		t.Field("db"+strconv.Itoa(k.DB), line)
	}
}
