package main

import (
	"bytes"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestHabitsAreTranslated(t *testing.T) {
	for typed, want := range map[string]string{
		"status":                                       "cluster status",
		"status -p 6380 -a pw":                         "cluster status --password=pw --addr=127.0.0.1:6380",
		"-h 10.0.0.1 -p 1 cluster status":              "cluster status --addr=10.0.0.1:1",
		"top --port=1 --host ::1":                      "top --addr=[::1]:1",
		"top --addr db -p 1":                           "top --addr=db:1",
		"top -u rediss://ann:p%40w@db:1/0":             "top --tls --user=ann --password=p@w --addr=db:1",
		"top --addr redis://pw@db":                     "top --password=pw --tls=false --user= --addr=db",
		"server --bootstrap no --witness -p 1":         "server --bootstrap=no --witness --port=1",
		"server --bootstrap a.conf":                    "server --bootstrap a.conf",
		"server --replicaof db 1 --bind a -::1 -p 2":   "server --replicaof=db 1 --bind=a -::1 --port=2",
		"archive serve dir -p 1 -a pw":                 "archive serve dir --port=1 --password=pw",
		"backup -o - --follower":                       "backup -o - --follower",
		"import - --password -p --replace":             "import - --password=-p --replace",
		"cluster drain -h n1":                          "cluster drain -h n1",
		"cluster remove -- -p":                         "cluster remove -- -p",
		"cert node n1 --host 10.0.0.1 --host 10.0.0.2": "cert node n1 --host=10.0.0.1 --host=10.0.0.2",
	} {
		got, err := translateHabits(root(), strings.Fields(typed))
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %q, %v", typed, got, err)
		}
	}
}

// runHere runs a command line in this process, and returns its exit status and all that it prints.
func runHere(args ...string) (int, string) {
	var out bytes.Buffer
	cmd := root()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	return executeArgs(cmd, args), out.String()
}

func TestNearMissesNameTheCure(t *testing.T) {
	dir, nobody := t.TempDir(), testport.Addr(t)
	dump := testenv.WriteFile(t, filepath.Join(dir, "dump.rdb"), "REDIS0010\xfa\x01a\x01b\xfa\x01c\x01d\xff\x00\x00\x00\x00\x00\x00\x00\x00")
	for typed, want := range map[string]string{
		"remove n3":                         `did you mean "redoubt cluster remove"?`,
		"cluster backup":                    `did you mean "redoubt backup"?`,
		"cluster failover":                  `did you mean "redoubt cluster transfer-leader"?`,
		"get greeting":                      `did you mean "redis-cli GET"`,
		"--config a.conf":                   `"redoubt server"`,
		"cluster status 10.0.0.1:1":         "use --addr 10.0.0.1:1",
		"cluster status -addr x":            "did you mean --addr?",
		"cluster join 10.0.0.1":             "--to 10.0.0.1:6379",
		"cluster remove":                    "the usage is: redoubt cluster remove ID",
		"top --addr db:1 -p 2":              "use --addr HOST:PORT alone",
		"top --addr http://db:8379":         "client address",
		"backup":                            "-o FILE",
		"cluster join":                      "For example: redoubt cluster join --addr",
		"top --addr 99999":                  "neither a host nor a port",
		"backup list":                       "the usage is: redoubt backup -o FILE",
		"backup " + dump:                    "give it with -o to replace it",
		"restore " + dir:                    "--archive",
		"restore redis://db":                "redoubt import",
		"restore " + dump + " -u " + nobody: "redoubt import",
		"backup verify " + dump:             "redoubt import",
	} {
		if code, out := runHere(strings.Fields(typed)...); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: exit status %d: %s", typed, code, out)
		}
	}
	_, out := runHere("cluster", "status", "-h", "db")
	testenv.Contains(t, out, "To name a host, use --addr")
}

func TestNoCommandGivesCobrasOwnErrors(t *testing.T) {
	var check func(cmd *cobra.Command)
	check = func(cmd *cobra.Command) {
		for _, args := range [][]string{nil, {"a", "b", "c"}} {
			err := cmd.ValidateArgs(args)
			if err != nil && regexp.MustCompile(`arg\(s\)|unknown command`).MatchString(err.Error()) {
				t.Errorf("%s %q: %v; use the checks of args.go", cmd.CommandPath(), args, err)
			}
		}
		for _, sub := range cmd.Commands() {
			check(sub)
		}
	}
	check(root())
}

func TestServerTakesWhatItsHelpShows(t *testing.T) {
	_, help := runHere("server", "--help")
	listed := regexp.MustCompile(`(?m)^  --([\w-]+) (\S*)`).FindAllStringSubmatch(help, -1)
	switches := 0
	for i, flag := range listed {
		if i < len(firstSettings) && flag[1] != firstSettings[i] {
			t.Errorf("flag %d of the help is %s", i, flag[1])
		}
		if flag[2] != "yes|no" {
			continue
		}
		switches++
		cmd := root()
		args, err := translateHabits(cmd, []string{"server", "--" + flag[1], "no"})
		testenv.Must(t, err)
		server, args, err := cmd.Find(args)
		testenv.Must(t, err)
		if err := server.ParseFlags(args); err != nil || server.Flags().NArg() > 0 || server.Flag(flag[1]).Value.String() != "no" {
			t.Errorf("--%s no: %v, with the arguments %q", flag[1], err, server.Flags().Args())
		}
	}
	if switches == 0 {
		t.Errorf("no switch in\n%s", help)
	}
}

func TestHabitsReachTheNode(t *testing.T) {
	t.Parallel()
	conf := testenv.WriteFile(t, filepath.Join(t.TempDir(), "a.conf"), "requirepass pw\n")
	n := newNode(t, "n1").start(t, "--bootstrap", "yes", conf, "--save", "900", "1")
	port, file := strings.TrimPrefix(n.resp, localHost+":"), filepath.Join(t.TempDir(), "x.rdb")
	n.await("the status shows a leader", func() bool {
		_, out := runHere("status", "-h", localHost, "-p", port, "-a", "pw")
		return strings.Contains(out, "leader n1") && strings.Contains(out, "upgrade: final")
	})
	for _, args := range [][]string{
		{"backup", file, "--addr", port, "--pass", "pw"}, {"backup", "verify", file},
		{"cluster", "transfer-leader", "n1", "-u", "redis://:pw@" + n.resp},
	} {
		if out, errs, code := run(t, args...); code != 0 {
			t.Errorf("%q: %s%s", args, out, errs)
		}
	}
}
