package main

import (
	"flag"
	"os"
	"os/exec"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var rewrite = flag.Bool("rewrite", false, "write the reference of the command line, and the copies of the release's number")

func TestBuildMetadata(t *testing.T) {
	for _, c := range []struct{ name, module, revision, modified, want string }{
		{"the release's tag", "v" + release, "1a2b3c4d5e6f7a", "false", ""},
		{"an edit of the tag", "v" + release + "+dirty", "1a2b3c4d5e6f7a", "true", "+1a2b3c4d.dirty"},
		{"another tag", "v0.0.9", "1a2b3c4d5e6f7a", "false", "+1a2b3c4d"},
		{"an edited commit", "v0.0.0-20261226120000-1a2b3c4d5e6f+dirty", "1a2b3c4d5e6f7a", "true", "+1a2b3c4d.dirty"},
		{"go install of a commit", "v0.4.1-0.20261226120000-1a2b3c4d5e6f", "", "", "+1a2b3c4d"},
		{"a source archive", "(devel)", "", "", ""},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: c.module},
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: c.revision}, {Key: "vcs.modified", Value: c.modified}}}
		if got := buildMetadata(info); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

//test:rewrite
func TestCopiesOfTheVersion(t *testing.T) {
	for file, before := range map[string]string{
		"deploy/helm/redoubt/Chart.yaml": `(?m)^version: |^appVersion: `,
		"deploy/kubernetes/redoubt.yaml": `app.kubernetes.io/version: "|image: "redoubt:`,
		"deploy/kubernetes/sidecar.yaml": `image: "redoubt:`,
		"docs/start/GETTING_STARTED.md":  ` redoubt_`,
		"docs/operate/BY_HAND.md":        `/redoubt_`,
		"docs/operate/MACHINES.md":       ` redoubt_`,
	} {
		number := regexp.MustCompile(`(` + before + `)\d+\.\d+\.\d+[-a-z0-9.]*`)
		text := testenv.ReadText(t, "../../"+file)
		fresh := number.ReplaceAllString(text, "${1}"+release)
		switch {
		case !number.MatchString(text):
			t.Errorf("%s has no version", file)
		case *rewrite:
			if err := os.WriteFile("../../"+file, []byte(fresh), 0o644); err != nil {
				t.Fatal(err)
			}
		case fresh != text:
			t.Errorf("%s has another version than %s; run make rewrite", file, release)
		}
	}
	for file, entry := range map[string]string{"CHANGELOG.md": "\n## " + release + "\n", "docs/internals/FORMATS.md": "\n| " + release + " |"} {
		if !strings.Contains(testenv.ReadText(t, "../../"+file), entry) {
			t.Errorf("%s lacks the release %s", file, release)
		}
	}
	if out, err := exec.Command("../../scripts/version.sh").Output(); string(out) != release+"\n" {
		t.Errorf("scripts/version.sh prints %q (%v), want %s", out, err, release)
	}
}

// go install refuses a module that replaces or excludes others.
func TestModuleCanBeInstalled(t *testing.T) {
	if directive := regexp.MustCompile(`(?m)^(replace|exclude)\b.*`).FindString(testenv.ReadText(t, "../../go.mod")); directive != "" {
		t.Errorf("go.mod has %q", directive)
	}
}
