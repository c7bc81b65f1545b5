package redisserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// load takes arguments that are separated by commas.
func load(args string) (*Server, error) {
	return Load(strings.Split(args, ","), strings.NewReader("port 3\nuser b on\n"))
}

func expectSettings(t *testing.T, args string, want ...string) *Server {
	t.Helper()
	s, err := load(args)
	testenv.Must(t, err)
	for _, pair := range want {
		name, value, _ := strings.Cut(pair, "=")
		if got := s.cfg.String(name); got != value {
			t.Errorf("%s: %s is %q, want %q", args, name, got, value)
		}
	}
	return s
}

func TestCommandLines(t *testing.T) {
	t.Chdir(t.TempDir())
	testenv.WriteFile(t, "r.conf", "port 2\r\ndir /d\r\nlogfile \"\"\r\ndaemonize yes\r\nuser a on\r\n")
	t.Setenv("REDOUBT_REQUIREPASS", "outer")
	expectSettings(t, "--port,7001,--save,,--appendfsync,no", "dir=redoubt-data/7001", "lose-acknowledged-writes=no",
		"bind=127.0.0.1 -::1", "protected-mode=yes", "raft-addr=127.0.0.1:0", "requirepass=outer")
	expectSettings(t, "--save,--PORT,1,--bind,127.0.0.2,-::1", "port=1", "bind=127.0.0.2 -::1")
	expectSettings(t, "--save 1 1 ,--port 4,--notify-keyspace-events,", "port=4")
	expectSettings(t, "--requirepass,--a \"b\"\nport 9", "requirepass=--a \"b\"\nport 9", "port=6379")
	expectSettings(t, "-", "port=3", "bootstrap-force=yes")
	expectSettings(t, "--raft-addr,127.0.0.1:7379", "bootstrap-force=no")
	if s := expectSettings(t, "r.conf,--pidfile,p", "pidfile=/d/p", "logfile=stdout"); !s.daemonize {
		t.Error("the file's daemonize has no effect")
	}
	s := expectSettings(t, "r.conf,--port,5,--daemonize,no,--user,c,on,-@all,-", "dir=/d/redoubt-data/5")
	if s.daemonize || len(s.cfg.Users()) != 3 || s.cfg.File() == "" {
		t.Error(s.daemonize, s.cfg.Users(), s.cfg.File())
	}
	t.Setenv(imageEnv, "yes")
	expectSettings(t, "r.conf", "bind=* -::*", "protected-mode=no", "raft-addr=127.0.0.1:0")
	expectSettings(t, "--bind,127.0.0.1,--protected-mode,yes", "bind=127.0.0.1", "protected-mode=yes")
}

func TestRefusedCommandLines(t *testing.T) {
	for args, want := range map[string]string{
		"--prot,1":                `did you mean "port"`,
		"--port":                  "'port' takes one value",
		"--requirepass":           "'requirepass' takes one value",
		"--test-memory,1":         "unknown option --test-memory",
		"--port,0,--unixsocket,s": "needs a port",
		"--sentinel":              "not supported",
		"-p,1":                    "such as --port",
		"missing.conf":            "no such file",
		"--replicaof,127.0.0.1,1": "redoubt dev",
	} {
		_, err := load(args)
		testenv.Contains(t, fmt.Sprint(err), want)
	}
}

func TestDataOfRedisAreNamed(t *testing.T) {
	for _, c := range []struct{ file, args, refusal, caution string }{
		{"dump.rdb", "--save,", "redoubt import dump.rdb --port 6379", ""},
		{"x.rdb", "--dbfilename,x.rdb", "--dbfilename none", ""},
		{"appendonlydir", "--appendonly,yes", "--appenddirname none", ""},
		{"dump.rdb", "--appendonly,yes", "<nil>", "dump.rdb"},
		{"dump.rdb", "--dbfilename,none", "<nil>", ""},
	} {
		t.Chdir(t.TempDir())
		testenv.WriteFile(t, c.file, "REDIS")
		cautions, err := expectSettings(t, c.args).checkData()
		testenv.Contains(t, fmt.Sprint(err), c.refusal)
		testenv.Contains(t, fmt.Sprint(cautions), c.caution)
	}
}
