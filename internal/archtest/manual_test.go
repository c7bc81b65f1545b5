package archtest

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	manualIndex = "docs/README.md"
	// threeNodeWordsMax bounds what someone must read to get three nodes with an application into production.
	threeNodeWordsMax = 2_500
)

// listIn returns the lines of a file in testdata, without its comments.
func listIn(t *testing.T, name string) []string {
	return regexp.MustCompile(`(?m)^[^#\n].*`).FindAllString(testenv.ReadText(t, filepath.Join("testdata", name)), -1)
}

var (
	sourcePath  = regexp.MustCompile("[ (`]((?:fsm|resp|cluster|transport|cmd|internal|integration)/[a-z0-9_/*.-]*[a-z0-9*])")
	pageAddress = regexp.MustCompile(`docs/(?:[a-z]+/)?[A-Z_]+\.md(?:#[a-z0-9_-]+)?`)
	codeBlock   = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan    = regexp.MustCompile("`[^`\n]*`")
	link        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
)

// pages returns the Markdown files at the top and in docs, by their paths from the top.
func pages(t *testing.T) []string {
	var all []string
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		found, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || found == nil {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		all = append(all, found...)
	}
	return all
}

func readPage(t *testing.T, page string) string {
	return testenv.ReadText(t, filepath.Join(root, page))
}

// linksOf returns the links of a page that stay in the repository, as paths from the top with their anchors.
func linksOf(t *testing.T, page string) []string {
	prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(readPage(t, page), ""), "")
	var targets []string
	for _, m := range link.FindAllStringSubmatch(prose, -1) {
		switch target := m[1]; {
		case strings.Contains(target, ":"):
		case strings.HasPrefix(target, "#"):
			targets = append(targets, page+target)
		default:
			targets = append(targets, path.Join(path.Dir(page), target))
		}
	}
	return targets
}

// leadsSomewhere reports whether the file exists and has a heading for the anchor, by GitHub's rule for anchors.
func leadsSomewhere(t *testing.T, address string) bool {
	file, anchor, hasAnchor := strings.Cut(address, "#")
	if _, err := os.Stat(filepath.Join(root, file)); err != nil {
		return false
	}
	if !hasAnchor {
		return true
	}
	for _, m := range heading.FindAllStringSubmatch(codeBlock.ReplaceAllString(readPage(t, file), ""), -1) {
		words := notInAnchor.ReplaceAllString(strings.ToLower(m[1]), "")
		if strings.ReplaceAll(words, " ", "-") == anchor {
			return true
		}
	}
	return false
}

func TestDocsNameFilesThatExist(t *testing.T) {
	for _, page := range pages(t) {
		for _, m := range sourcePath.FindAllStringSubmatch(readPage(t, page), -1) {
			if found, _ := filepath.Glob(filepath.Join(root, m[1])); found == nil {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
	}
}

// A comment may begin a path at any folder above its file.
func TestCommentsNameFilesThatExist(t *testing.T) {
	for _, f := range sourcesAndTests(t, ".") {
		for _, comment := range f.tree.Comments {
			for _, m := range sourcePath.FindAllStringSubmatch(" "+strings.Join(strings.Fields(comment.Text()), " "), -1) {
				if !existsFrom(f.dir, m[1]) {
					t.Errorf("%s names %s, which does not exist", f.position(comment), m[1])
				}
			}
		}
	}
}

func existsFrom(dir, pattern string) bool {
	found, _ := filepath.Glob(filepath.Join(root, dir, pattern))
	return found != nil || dir != "." && existsFrom(filepath.Dir(dir), pattern)
}

func TestLinksLeadSomewhere(t *testing.T) {
	for _, page := range pages(t) {
		for _, target := range linksOf(t, page) {
			if !leadsSomewhere(t, target) {
				t.Errorf("%s links to %s, which does not exist", page, target)
			}
		}
	}
}

func TestIndexNamesEveryPage(t *testing.T) {
	named := linksOf(t, manualIndex)
	for _, page := range pages(t) {
		isRecord := strings.HasPrefix(page, "docs/adr/0")
		inManual := strings.HasPrefix(page, "docs/") && page != manualIndex
		if inManual && !isRecord && !slices.Contains(named, page) {
			t.Errorf("%s does not name %s", manualIndex, page)
		}
	}
}

// Shorten these pages by moving a topic to another page or by dropping it, and never by compressing their sentences.
func TestThreeNodesNeedLittleReading(t *testing.T) {
	_, list, _ := strings.Cut(readPage(t, manualIndex), "\n## From here to production\n")
	list, _, _ = strings.Cut(list, "\n## ")
	words := 0
	for _, m := range link.FindAllStringSubmatch(list, -1) {
		count := len(strings.Fields(readPage(t, path.Join("docs", m[1]))))
		t.Logf("%5d %s", count, m[1])
		words += count
	}
	if words == 0 || words > threeNodeWordsMax {
		t.Errorf("the pages for three nodes have %d words, want at most %d", words, threeNodeWordsMax)
	}
}

func TestReleasedAddressesLeadSomewhere(t *testing.T) {
	for _, address := range listIn(t, "released_addresses.txt") {
		if !leadsSomewhere(t, address) {
			t.Errorf("a release names %s, which does not exist", address)
		}
	}
}

// The headings of Troubleshooting are messages of the program, in which "…" stands for a part that varies.
func TestTroubleshootingQuotesMessages(t *testing.T) {
	var source strings.Builder
	collect := func(file string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go") {
			source.WriteString(readPage(t, file))
		}
		return err
	}
	for dir := range strings.FieldsSeq("cluster cmd fsm internal/app/clusterclient internal/app/node internal/app/proxy internal/app/tools resp transport") {
		testenv.Must(t, fs.WalkDir(os.DirFS(root), dir, collect))
	}
	_, sections, _ := strings.Cut(readPage(t, "docs/operate/TROUBLESHOOTING.md"), "\n### ")
	for section := range strings.SplitSeq(sections, "\n### ") {
		title, _, _ := strings.Cut(section, "\n")
		format := strings.ReplaceAll(strings.Trim(title, "`"), "…", "%s")
		if format == "" || !strings.Contains(source.String(), format) {
			t.Errorf("the program has no message %q", title)
		}
	}
}

// TestSourcesNamePagesThatExist covers messages, comments, the chart, the alerts and the packages' files.
func TestSourcesNamePagesThatExist(t *testing.T) {
	check := func(file string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.Name() == "testdata" || entry.Name() == "node_modules" {
			return fs.SkipDir
		}
		if !entry.Type().IsRegular() {
			return nil
		}
		for _, address := range pageAddress.FindAllString(readPage(t, file), -1) {
			if !leadsSomewhere(t, address) {
				t.Errorf("%s names %s, which does not exist", file, address)
			}
		}
		return nil
	}
	for dir := range strings.FieldsSeq("Makefile cluster cmd deploy fsm integration internal resp scripts transport") {
		if err := fs.WalkDir(os.DirFS(root), dir, check); err != nil {
			t.Fatal(err)
		}
	}
}
