package redisserver

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// load takes arguments that are separated by commas.
func load(args string) (*Server, error) {
	return Load(strings.Split(args, ","), func() ([]byte, error) { return []byte("port 3\nuser b on\n"), nil })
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
	if s := expectSettings(t, "r.conf,--pidfile,p", "pidfile=/d/p", "logfile=stdout"); !s.cfg.Bool("daemonize") {
		t.Error("the file's daemonize has no effect")
	}
	s := expectSettings(t, "r.conf,--port,5,--daemonize,no,--user,c,on,-@all,-", "dir=/d/redoubt-data/5")
	if s.cfg.Bool("daemonize") || len(s.cfg.Users()) != 3 || s.cfg.File() == "" {
		t.Error(s.cfg.Bool("daemonize"), s.cfg.Users(), s.cfg.File())
	}
	t.Setenv(imageEnv, "yes")
	expectSettings(t, "r.conf", "bind=* -::*", "protected-mode=no", "raft-addr=127.0.0.1:0")
	expectSettings(t, "--bind,127.0.0.1,--protected-mode,yes", "bind=127.0.0.1", "protected-mode=yes")
}

func TestRefusedCommandLines(t *testing.T) {
	for args, want := range map[string]string{
		"--prot,1":           `did you mean "port"`,
		"--port":             "'port' takes one value",
		"--requirepass":      "'requirepass' takes one value",
		"--test-memory,1":    "unknown option --test-memory",
		"--port,0":           "no client could connect",
		"--sentinel":         "not supported",
		"-p,1":               "such as --port",
		"missing.conf":       "no such file",
		"--join,127.0.0.1:1": "redoubt dev",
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

func TestDaemonShowsNoSecrets(t *testing.T) {
	s := expectSettings(t, "--requirepass,--a,--port,1,--USER,u,on,>b,--masterauth c,--rename-command,config,d,-")
	if got := strings.Join(s.publicArgs, " "); got != "--port 1 -" {
		t.Errorf("a daemon shows %q", got)
	}
}

func TestEachSocketHasItsFolder(t *testing.T) {
	top := t.TempDir()
	t.Chdir(top)
	testenv.Must(t, os.Symlink(".", "here"))
	folder := func(args string) string {
		return filepath.Base(expectSettings(t, "--port,0,--unixsocket,"+args).cfg.String("dir"))
	}
	for _, same := range []string{top + "/s", "here/s", "s,--dir,moved"} {
		if folder(same) != folder("s") {
			t.Errorf("%s has the folder %s instead of %s", same, folder(same), folder("s"))
		}
	}
	if folder("a/s") == folder("b/s") {
		t.Error("two sockets share a folder")
	}
}

func TestWhatASocketReplaces(t *testing.T) {
	t.Chdir(t.TempDir())
	listen := func(path string) *net.UnixListener {
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
		testenv.Must(t, err)
		return l
	}
	defer listen("live").Close()
	dead := listen("dead")
	dead.SetUnlinkOnClose(false)
	testenv.Must(t, dead.Close())
	testenv.WriteFile(t, "empty", "")
	testenv.WriteFile(t, "full", "text")
	testenv.Must(t, os.Mkdir("folder", 0o700))
	testenv.Must(t, os.Symlink("nowhere", "link"))
	for path, want := range map[string]string{
		"free": "<nil>", "dead": "<nil>", "empty": "<nil>", "live": "another process listens",
		"full": "a file with content", "folder": "a folder", "link": "a symbolic link",
	} {
		listeners, err := expectSettings(t, "--unixsocket,"+path).listenUnix()
		testenv.Contains(t, fmt.Sprint(err), want)
		_, missing := os.Lstat(path)
		testenv.Must(t, missing)
		for _, l := range listeners {
			testenv.Must(t, l.Close())
		}
	}
}
