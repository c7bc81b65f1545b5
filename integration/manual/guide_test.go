package manual

import (
	"regexp"
	"strings"
	"testing"
)

// step is a command on a page with its expected output. server is what stands before the $ of its prompt.
type step struct {
	server, command, prints string
}

var (
	fence = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	// commandBlock matches a fenced block, or an indented one after an empty line.
	commandBlock = regexp.MustCompile("(?m)^```\\w*\n((?s:.*?))^```$|\n\n((?: {4}.*\n)+)")
	prompt       = regexp.MustCompile(`^(\w*)\$ (.*)\n`)
	hereDocument = regexp.MustCompile(`<<'?(\w+)'?$`)
)

// pageSteps returns the commands of all blocks of a page. In a block without prompts, each line is a command that may
// print anything.
func pageSteps(t *testing.T, page string) (all []step) {
	t.Helper()
	for _, m := range commandBlock.FindAllStringSubmatch(page, -1) {
		block := m[1] + m[2]
		indent := block[:len(block)-len(strings.TrimLeft(block, " "))]
		hasPrompts, awaitedEnd := prompt.MatchString(block[len(indent):]), ""
		for line := range strings.Lines(block) {
			line = strings.TrimPrefix(line, indent)
			switch typed := prompt.FindStringSubmatch(line); {
			case awaitedEnd != "":
				all[len(all)-1].command += "\n" + strings.TrimSuffix(line, "\n")
				if line == awaitedEnd {
					awaitedEnd = ""
				}
			case !hasPrompts:
				all = append(all, step{command: strings.TrimSpace(line), prints: "…\n"})
			case typed != nil:
				all = append(all, step{server: typed[1], command: typed[2]})
				if here := hereDocument.FindStringSubmatch(typed[2]); here != nil {
					awaitedEnd = here[1] + "\n"
				}
			default:
				all[len(all)-1].prints += line
			}
		}
		if awaitedEnd != "" {
			t.Fatalf("a here-document has no end:\n%s", block)
		}
	}
	return all
}

// matches compares an output with the page. There "…" matches any text within a line, or any number of lines if it
// stands alone.
func (s step) matches(got string) bool {
	pattern := regexp.QuoteMeta(s.prints)
	pattern = regexp.MustCompile(`(?m)^…\n`).ReplaceAllString(pattern, `(?:.*\n)*`)
	pattern = strings.ReplaceAll(pattern, "…", `[^\n]*`)
	return regexp.MustCompile(`\A` + pattern + `\z`).MatchString(got)
}
