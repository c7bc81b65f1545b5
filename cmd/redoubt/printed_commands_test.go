package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// typed returns a command with the flags of a line, as it is when it has connected.
func typed(t *testing.T, line string) *cobra.Command {
	args, err := translateHabits(root(), strings.Fields(line))
	testenv.Must(t, err)
	cmd, args, err := root().Find(args)
	testenv.Must(t, err)
	testenv.Must(t, cmd.ParseFlags(args))
	testenv.Must(t, cmd.Flag("addr").Value.(addrFlag).admin.ChooseAddr())
	return cmd
}

func TestAdviceGetsTheTypedConnection(t *testing.T) {
	ran := typed(t, "cluster status --addr rediss://ann:s3cret@db1 --cacert it's.crt")
	const access = ` --tls --cacert 'it'\''s.crt' --user ann`
	// In each message, ^ marks where all flags belong, and ~ where all but the address do.
	for _, message := range []string{
		"and then run redoubt cluster remove 10.0.0.3^\n",
		`see "redoubt cluster shards^", or "redoubt cluster undrain n1^".`,
		"its newest: redoubt restore --archive 's3://a (b); or c' --addr db2:6379 --users~",
		"on the machine of node n1: sudo -u redoubt redoubt restore --config /etc/n1.conf --addr db2:6379 --users",
		"run redoubt archive drill^ every week; end it with redoubt import --cut-over^",
		"is drained (see redoubt cluster undrain^)",
		`"redoubt import redis://HOST:PORT" copies its data; run redoubt cluster recover on its data directory`,
		`run "redoubt init --renew", "redoubt nothing", or the key redoubt cluster status`,
	} {
		plain := strings.NewReplacer("^", "", "~", "").Replace(message)
		want := strings.NewReplacer("^", " --addr db1:6379"+access, "~", access).Replace(message)
		if got := completeAdvice(ran, plain); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestAdviceWithTLSNamesTheTLSPort(t *testing.T) {
	for line, want := range map[string]string{"cluster status --tls": "db2:6379 --tls", "cluster status": "db2:6380"} {
		ran := typed(t, line)
		st := &cluster.ClusterStatus{Members: []cluster.MemberStatus{{RespAddr: "db2:6380", TLSPort: 6379}}}
		ran.Flag("addr").Value.(addrFlag).admin.Options.TLSPorts.Learn(st)
		testenv.Contains(t, completeAdvice(ran, "run redoubt cluster remove n3 --addr db2:6380"), "n3 --addr "+want)
	}
}

func TestWrappedAdviceCanBePasted(t *testing.T) {
	command := "sudo -u redoubt redoubt restore --archive '/a  b' --cluster " + strings.Repeat("f", 99) + " --users"
	var b strings.Builder
	wrapAdvice(&b, typed(t, "cluster check"), "this replaces all data: "+command, 2)
	testenv.Contains(t, b.String(), "data:\n  "+command)
}

func TestErrorNamesThePackagesFile(t *testing.T) {
	t.Setenv(urlEnv, "")
	file := testenv.WriteFile(t, t.TempDir()+"/redoubt.conf", "")
	testenv.Contains(t, packageFileHint(typed(t, "cluster status"), syscall.ECONNREFUSED, file), "--config "+file)
	for _, hint := range []string{
		packageFileHint(typed(t, "cluster status"), syscall.ECONNREFUSED, file+".absent"),
		packageFileHint(typed(t, "cluster status"), syscall.ENOSPC, file),
		packageFileHint(typed(t, "cluster status --addr db1"), syscall.ECONNREFUSED, file),
	} {
		if hint != "" {
			t.Error(hint)
		}
	}
}

// productTexts calls visit with each string in the source of the program.
func productTexts(t *testing.T, visit func(where, text string)) {
	files := token.NewFileSet()
	for _, dir := range []string{"cmd", "cluster", "fsm", "internal", "resp"} {
		testenv.Must(t, filepath.WalkDir("../../"+dir, func(path string, _ fs.DirEntry, err error) error {
			isProduct := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") && !strings.Contains(path, "testkit")
			if err != nil || !isProduct || !strings.Contains(testenv.ReadText(t, path), "redoubt ") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			testenv.Must(t, err)
			for node := range ast.Preorder(file) {
				if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
					text, _ := strconv.Unquote(literal.Value)
					visit(files.Position(node.Pos()).String(), text)
				}
			}
			return nil
		}))
	}
}

// Each command that a message advises must exist with its flags. One that the reader is told to run must have its
// arguments too.
func TestAdvisedCommandsAreValid(t *testing.T) {
	verb, found := regexp.MustCompile(`%(\.\d+)?(\[\d\])?[sdqx]`), 0
	productTexts(t, func(where, text string) {
		text = verb.ReplaceAllString(text, "1")
		if !strings.Contains(text, "redoubt ") || strings.Contains(text, "\n\n") { // The latter is a page of help.
			return
		}
		for _, a := range findAdvice(root(), text) {
			found++
			isBuilt := strings.HasPrefix(text[a.end:], " ") && a.end+1 == len(text) || a.cmd.HasSubCommands() && len(a.args) > 0 && a.args[0] == "1"
			if isBuilt { // The program adds the rest.
				continue
			}
			args, err := translateHabits(root(), strings.Fields(strings.TrimPrefix(text[a.start:a.end], sudo))[1:])
			testenv.Must(t, err)
			cmd, args, _ := root().Find(args)
			cmd.InitDefaultHelpFlag()
			err = cmd.ParseFlags(args)
			isOrder := strings.HasSuffix(strings.TrimSuffix(strings.ToLower(text[:a.start]), `"`), "run ")
			if err == nil && (isOrder || cmd.HasSubCommands()) {
				err = cmd.ValidateArgs(cmd.Flags().Args())
			}
			if err != nil {
				t.Errorf("%s: %s: %v", where, text[a.start:a.end], err)
			}
		}
	})
	if found < 50 {
		t.Errorf("only %d commands were found", found)
	}
}
