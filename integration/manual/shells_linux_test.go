package manual

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// shells has the command lines of the readers' shells. A Mac has zsh, which is interactive here because only then does
// it take "#" for a word and "!" for a reference to its history. The options only keep prompts and notices of jobs
// out of the output.
var shells = map[string]string{
	"bash": "bash --norc",
	"zsh":  "env PS1= PS2= zsh -f -i +o zle +o monitor +o promptsp +o promptcr +o bgnice",
}

// inEachShell runs a test in parallel with others, once for each shell.
func inEachShell(t *testing.T, test func(t *testing.T, shell string)) {
	t.Parallel()
	for shell := range shells {
		t.Run(shell, func(t *testing.T) {
			needShell(t, shell)
			t.Parallel()
			test(t, shell)
		})
	}
}

func needShell(t *testing.T, shell string) {
	if _, err := exec.LookPath(shell); err != nil {
		testenv.Skipf(t, "%v", err)
	}
}

// withoutPrograms makes a shell print the words of each program instead of running it.
const withoutPrograms = `PATH=/nonexistent
command_not_found_handle() { printf '<%s>' "$@"; echo; }
command_not_found_handler() { command_not_found_handle "$@"; }
`

// wordsIn types a line into a shell in dir, and returns the words that programs would get, and the shell's complaints.
func wordsIn(t *testing.T, shell, dir, line string) string {
	needShell(t, shell)
	words := strings.Fields(shells[shell])
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stdin = strings.NewReader(withoutPrograms + line + "\ntrue\n")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s$ %s: %v\n%s", shell, line, err, out)
	}
	return string(out)
}

var (
	// laptopLine matches the lines for programs that a laptop has, with those that continue them.
	laptopLine = regexp.MustCompile(`(?m)^(?: +|\w*\$ | +\$ )?(?:bin/)?` +
		`((?:redoubt|redis-cli|make|helm|kubectl|docker|curl|go|scp|ssh|for \w+ in .*; do) (?:.*\\\n)*.*)$`)
	// needsMachine matches what depends on files or on further lines. The tests that follow a page run such lines.
	needsMachine = regexp.MustCompile(`(?m) "$|&& \. |<<|[<>] ?[\w/]|/[\w.-]*\*|\[flags\]|\[command\]`)
)

// This covers the pages that no test follows, and the examples of the help, which are in CLI.md.
func TestCommandsMeanTheSameInEachShell(t *testing.T) {
	t.Parallel()
	pages := []string{"../../README.md"}
	testenv.Must(t, filepath.WalkDir("../../docs", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".md") && !strings.Contains(path, "/adr/") {
			pages = append(pages, path)
		}
		return err
	}))
	dir, compared := t.TempDir(), 0
	for _, page := range pages {
		for _, block := range commandBlock.FindAllString(testenv.ReadText(t, page), -1) {
			if _, examples, isHelp := strings.Cut(block, "\nExamples:\n"); isHelp || strings.HasSuffix(page, "CLI.md") {
				block, _, _ = strings.Cut(examples, "\n\n")
			}
			for _, line := range laptopLine.FindAllStringSubmatch(block, -1) {
				if needsMachine.MatchString(line[1]) {
					continue
				}
				compared++
				if bash, zsh := wordsIn(t, "bash", dir, line[1]), wordsIn(t, "zsh", dir, line[1]); bash != zsh {
					t.Errorf("%s: %s\nbash: %szsh:  %s", page, line[1], bash, zsh)
				}
			}
		}
	}
	if compared < 200 {
		t.Errorf("only %d commands were found", compared)
	}
}

func TestStepsOfInitInEachShell(t *testing.T) {
	inEachShell(t, func(t *testing.T, shell string) {
		const folder = "=it's #1!*"
		dir := t.TempDir()
		run := exec.Command(testcluster.Binary(t), "init", "--dir", folder, "db1", "db2", "db3")
		run.Dir = dir
		printed, err := run.Output()
		testenv.Must(t, err)
		steps := strings.Join(regexp.MustCompile(`(?m)^  .*$`).FindAllString(string(printed), -1), "\n")
		if words := wordsIn(t, shell, dir, steps); words != "<redoubt><apply><--dir><"+folder+">\n" {
			t.Errorf("the steps\n%s\nbecome\n%s", steps, words)
		}
	})
}
