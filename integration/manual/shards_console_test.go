package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/internal/browser"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestShardsConsole follows the console, the metrics and the readiness of a shard through a failure of its peer, a
// fence and its own removal. Like TestConsole, it can take a picture for the manual instead.
func TestShardsConsole(t *testing.T) {
	testenv.FullOnly(t, "TestConsole and TestScrapeOfShard")
	t.Parallel()
	if dir := os.Getenv("REDOUBT_SCREENSHOTS"); dir != "" {
		saveShardsScreenshot(t, filepath.Join("../..", dir))
		return
	}
	s := testcluster.StartShards(t, 2, testcluster.Options{Nodes: 1})
	here, there := s.All[0], s.All[1]
	url := "http://127.0.0.1:" + serveConsole(t, here.Nodes[0])
	p := browser.Open(t, 1200, 1000)
	p.Visit(url)
	awaitPage := func(path string, status int, text string) {
		p.Await(path+" has "+text, fmt.Sprintf(`{ const r = new XMLHttpRequest(); r.open("GET", %q, false); r.send();
			r.status === %d && r.responseText.includes(%q) }`, path, status, text))
	}
	awaitMetric := func(name string, value int) {
		awaitPage("/metrics", 200, fmt.Sprintf("redoubt_%s{shard=%q} %d\n", name, here.ID[:8], value))
	}
	awaitShown(p, "shard-totals", "2 of 2 serving")
	awaitShown(p, "migrations", "8192-16383\tdone")
	awaitShown(p, "connect", "redis-cli -c")
	awaitMetric("slots_unserved", 0)
	for key, want := range map[string]string{"bar": "no such key", "foo": "slot 12182 of shard " + there.ID[:8]} {
		p.Await("the lookup of "+key+" says "+want, fmt.Sprintf(`{ const text = $("key-view").innerText;
			if (!text.includes("Reading")) { $("key-name").value = %q; $("key-form").requestSubmit() }
			text.includes(%q) }`, key, want))
	}

	downloads := t.TempDir()
	p.SaveDownloads(downloads)
	p.Eval(`document.querySelector("[data-do=backup]").click()`)
	awaitShown(p, "ask-text", "only the keys of shard "+here.ID[:8])
	p.Eval(`$("ask-yes").click()`)
	here.Await("the backup is named after the shard", func() bool {
		saved, _ := filepath.Glob(filepath.Join(downloads, "redoubt-shard-"+here.ID[:8]+"-*.rdb")) // The pattern is well formed.
		return len(saved) == 1
	})

	there.Nodes[0].Term()
	awaitShown(p, "shard-alert", there.ID[:8]+" is unavailable")
	awaitMetric("slots_unserved", slots.Count/2)
	s.Admin(slots.Request{Action: slots.ActionFence, Shard: here.ID})
	awaitShown(p, "shard-alert", "until it hears from "+there.ID[:8])
	awaitMetric("shard_fenced", 1)
	awaitPage("/readyz", 200, "fenced")
	p.Resize(390, 844)
	p.Await("the page fits a phone", `document.documentElement.scrollWidth <= 390`)

	there.Nodes[0].Restart()
	s.AwaitIdle()
	s.Move(here, there, testcluster.EvenSlots(0, 2))
	s.Admin(slots.Request{Action: slots.ActionRemove, Shard: here.ID})
	awaitShown(p, "shard-alert", "was removed")
	awaitPage("/readyz", 503, "removed")
	awaitPage("/healthz", 200, "ok")
}

func saveShardsScreenshot(t *testing.T, dir string) {
	s := testcluster.StartShards(t, 3, testcluster.Options{Nodes: 3, DefaultTimeouts: true, Unchecked: true})
	_, port := serveConsoles(t, s.All[0].Cluster)
	const script = `for i = 1, 500 do redis.call('SET', KEYS[1] .. i, string.rep('x', 200)) end`
	for i := range 600 {
		prefix := fmt.Sprintf("{shop:%d}:", i)
		s.Owner(prefix).Do("EVAL", script, "1", prefix)
	}
	p := browser.Open(t, 1200, 900)
	p.Visit("http://127.0.0.1:" + port)
	awaitShown(p, "health", "Healthy")
	s.Migrate(s.All[2], s.All[0], slots.Range(12000, 15999))
	p.Await("slots are moving", `refreshShards().then(() => document.querySelector("progress")?.value > 0.2)`)
	p.Screenshot(filepath.Join(dir, "console-shards.png"))
}
