package config

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestNamedCacheExcludesOtherPolicies(t *testing.T) {
	named, unnamed := [2]string{cachekeys.Setting, "db1"}, [2]string{cachekeys.Setting, ""}
	lru, none := [2]string{"maxmemory-policy", "allkeys-lru"}, [2]string{"maxmemory-policy", "noeviction"}
	c := New()
	set := func(want error, pairs ...[2]string) {
		t.Helper()
		if err := c.Set(pairs, true); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", pairs, err, want)
		}
		testenv.Must(t, c.Validate())
	}
	set(ErrConflict, named, lru)
	set(nil, named)
	set(ErrConflict, lru)
	set(nil, lru, unnamed)
	set(ErrConflict, named)
	set(nil, named, none)
	_, err := c.ParseReader("file", strings.NewReader("maxmemory-policy volatile-lru"))
	testenv.Must(t, err)
	if err := c.Validate(); !errors.Is(err, ErrConflict) {
		t.Errorf("a start with both: %v", err)
	}
}

func TestNamedCacheInConfigDir(t *testing.T) {
	dir, c := t.TempDir(), New()
	_, err := c.ParseReader("file", strings.NewReader("config-dir "+dir))
	testenv.Must(t, err)
	reload := func(want error, keys, policy string) {
		t.Helper()
		testenv.Must(t, os.WriteFile(filepath.Join(dir, cachekeys.Setting), []byte(keys), 0o600))
		testenv.Must(t, os.WriteFile(filepath.Join(dir, "maxmemory-policy"), []byte(policy), 0o600))
		if _, err := c.ReloadDir(); !errors.Is(err, want) {
			t.Errorf("%q with %s: got %v, want %v", keys, policy, err, want)
		}
	}
	reload(nil, "", "allkeys-lru")
	reload(nil, "db1", "noeviction")
	reload(nil, "", "allkeys-lru")
	reload(ErrConflict, "db1", "allkeys-lru")
	reload(nil, "db1", "noeviction") // The file of the rule is as it was.
	if got := c.String(cachekeys.Setting); got != "db1" {
		t.Errorf("after the conflict has ended, the rule is %q", got)
	}
}

func TestNamedCacheSurvivesRewrite(t *testing.T) {
	path := filepath.Join(t.TempDir(), "conf")
	testenv.Must(t, os.WriteFile(path, []byte("maxmemory-evict-keys db1\nmaxmemory-evict-keys \"a:* db1\"\n"), 0o600))
	want := "a:* db1"
	for _, next := range []string{`#* my\x20\x22* é*`, `a\x20b*`, "", "db2"} {
		c := New()
		_, err := c.ParseFile(path)
		testenv.Must(t, err)
		if got := c.String(cachekeys.Setting); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		testenv.Must(t, c.Set([][2]string{{cachekeys.Setting, next}}, true))
		testenv.Must(t, c.Rewrite())
		want = next
	}
}

func TestWarningsOfTheNamedCache(t *testing.T) {
	shared := testenv.WriteFile(t, filepath.Join(t.TempDir(), "shared.conf"), "maxmemory-evict-keys db1\n")
	for lines, want := range map[string]string{
		"keys db1\nkeys db2":                    "",
		"include SHARED":                        "",
		"include SHARED\nkeys db2":              "shared.conf and",
		"keys db2\ninclude SHARED":              "add up to `db1 db2`",
		"include SHARED\nkeys \"\"\nkeys db2":   "",
		"keys db1\r\nkeys db16\r\ndatabases 17": "",
		"keys c:*\nkeys except(c:lock:*)":       "",
		"keys c:*\nkeys !c:lock:*":              "evicts nothing until",
		"keys db16":                             "the 16 databases are db0 to db15",
		"keys cache:page:* #old:* cache:*":      "a remark needs a line of its own",
	} {
		c, _ := startWith(t, strings.NewReplacer("keys ", cachekeys.Setting+" ", "SHARED", shared).Replace(lines))
		if got := strings.Join(c.CacheWarnings(), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q", lines, got)
		}
		testenv.Must(t, c.Set([][2]string{{cachekeys.Setting, "db3"}}, true))
		if got := c.CacheWarnings(); got != nil {
			t.Errorf("%q, after CONFIG SET: %q", lines, got)
		}
	}
}
