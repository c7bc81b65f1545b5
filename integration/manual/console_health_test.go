package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/browser"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// checkVerdicts tries the console's function verdict on made-up answers. The page must have the console loaded.
func checkVerdicts(t *testing.T, p *browser.Page) {
	t.Helper()
	const makers = `
		const status = (...states) => ({ value: { members: states.map((state) => ({ state })) } });
		const well = status("leader", "follower", "follower"), short = status("leader", "follower", "unreachable");
		const sharded = (answer) => ({ value: { ...answer.value, sharded: true } });
		const shard = (slots, more) => ({ shard: "0123456789", slots, nodes: [{ online: true }], ...more });
		const other = (more) => ({ value: [shard("0-99"), shard("100-16383", more)] });`
	for arguments, want := range map[string]string{
		`{}, {}`:                                 "quiet Asking",
		`well, {}`:                               "good Healthy: 3 of 3 nodes",
		`{ ...well, failure: "gone" }, {}`:       "bad No answer",
		`short, {}`:                              "warn Degraded: 2 of 3 nodes",
		`status("follower", "unreachable"), {}`:  "bad No leader: 1 of 2 nodes",
		`status("candidate", "unreachable"), {}`: "bad No leader: 1 of 2 nodes",
		`status(), {}`:                           "bad Not in a cluster",

		`{ value: { ...well.value, problems: ["a disk is slow"] } }, {}`:     "warn Needs attention: 3 of 3 nodes",
		`{ value: { members: [{ state: "leader", differs: ["n2"] }] } }, {}`: "bad The data of nodes differ",

		`{ value: { ...short.value, write_refusal: "OOM" } }, {}`: "bad Writes are refused",
		`sharded(well), other({ write_refusal: "OOM" })`:          "bad A shard refuses writes",

		`sharded(well), other()`:                           "good Healthy: 2 shards",
		`sharded(well), {}`:                                "quiet Asking the other shards",
		`sharded(well), { ...other(), failure: "late" }`:   "warn Other shards unknown",
		`sharded(well), other({ error: "no leader" })`:     "bad 1 of 2 shards down",
		`sharded(short), other({ fenced: true })`:          "bad 1 of 2 shards down",
		`sharded(well), other({ nodes: [{}] })`:            "warn A shard is degraded",
		`sharded(well), other({ slots: "7" })`:             "bad Slots without an owner",
		`sharded(well), other({ slots: "7", busy: true })`: "good Healthy: 2 shards",
		`sharded(well), other({ lost_slots: "100" })`:      "warn Shards need attention",

		`{ value: { ...well.value, archive: { state: "failing" } } }, {}`:                       "warn Needs attention: 3 of 3 nodes",
		`sharded(well), other({ health: well.value })`:                                          "good Healthy: 2 shards",
		`sharded(well), other({ health: short.value })`:                                         "warn A shard is degraded",
		`sharded(well), other({ untold: true })`:                                                "warn Shards need attention",
		`sharded(well), other({ health: { ...well.value, problems: ["it is late"] } })`:         "warn Shards need attention",
		`sharded(well), other({ health: { ...well.value, archive: { state: "failing" } } })`:    "warn Shards need attention",
		`sharded(well), other({ health: { members: [{ state: "leader", differs: ["n2"] }] } })`: "bad The data of nodes differ",
	} {
		if got := p.Eval(fmt.Sprintf(`{ %s verdict(%s).join(" ") }`, makers, arguments)); got != want {
			t.Errorf("verdict(%s) is %q, want %q", arguments, got, want)
		}
	}
}

// TestConsoleKeepsHealthInView watches the end of the page while a cluster fails step by step. With
// REDOUBT_STATE_SCREENSHOTS set to a directory, it saves a picture of each state at two widths.
func TestConsoleKeepsHealthInView(t *testing.T) {
	testenv.FullOnly(t, "TestConsole")
	t.Parallel()
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 3, Unchecked: true})
	here, there := s.All[0], s.All[1]
	watcher, port := serveConsoles(t, here.Cluster)
	url := "http://127.0.0.1:" + port
	p := browser.Open(t, 1280, 800)
	p.Visit(url)
	expect := func(state, kind, words string, stale bool) {
		t.Helper()
		p.Await(state+" is shown", fmt.Sprintf(`$("health").className === "chip %s" && $("health").innerText.startsWith(%q) &&
			(getComputedStyle($("page")).filter !== "none") === %t`, kind, words, stale))
		for _, width := range []int{390, 1280} {
			p.Resize(width, 800)
			for _, place := range []string{"overview", "slow-commands", ""} {
				p.Eval(fmt.Sprintf(`document.querySelector('#bar a[href="#%s"]').click()`, place))
				p.Await("the verdict is in view, and the page fits", fmt.Sprintf(`{ const box = $("health").getBoundingClientRect();
					document.elementFromPoint(box.right - 9, box.top + 9) === $("health") && (scrollY > 0) === %t &&
					$("health").scrollWidth <= $("health").clientWidth && document.documentElement.scrollWidth <= %d }`, place != "", width))
				if place != "" {
					p.Await("the link is marked", fmt.Sprintf(`document.querySelector("nav [aria-current]").hash === "#%s"`, place))
				}
				if dir := os.Getenv("REDOUBT_STATE_SCREENSHOTS"); dir != "" {
					p.Screenshot(filepath.Join(dir, fmt.Sprintf("%s-%d-%s.png", state, width, place)))
				}
			}
		}
	}
	expect("healthy", "good", "Healthy: 2 shards", false)
	here.Do("SET", "{bar}:1", "v")
	there.Do("SET", "{foo}:1", "v")
	watcher.AwaitCaughtUp()
	p.Eval(`measureUsage({ all: true })`)
	awaitShown(p, "usage-view", "in 1 key,")

	watcher.Pause() // Its kernel still accepts requests, so none of them fails.
	expect("hung", "bad", "No answer since", true)
	watcher.Continue()
	p.Await("the page has recovered", `$("health").className === "chip good" && !document.querySelector("#page.stale, [inert]")`)

	for _, n := range here.Followers() {
		if n != watcher {
			n.Kill9()
			break
		}
	}
	expect("degraded", "warn", "Degraded: 2 of 3 nodes", false)
	there.KillAll()
	expect("shard-down", "bad", "1 of 2 shards down", false)
	here.KillAll()
	expect("all-dead", "bad", "No answer since", true)
}
