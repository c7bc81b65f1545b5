package keyusage

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var detail = Detail{Depth: 4, Limit: 10, Largest: 3}

func TestIDsAreFolded(t *testing.T) {
	for name, want := range map[string]string{
		"user:17:cart": "user:*:cart", "{user:17}:cart": "{user:*}:cart", "user17": "user*", "": "", "a::": "a::",
		"cache:v2:i18n": "cache:v2:i18n", "hits/2026-01-31|10.0.0.1": "hits/*|*", "to:ada@example.org": "to:*",
		"sess_k3j4h5g6f7": "sess_*", "order-7-items-8": "order-*-items-*", "größe:1": "größe:*", "b:\xff\x00": "b:*",

		"celery-task-meta-deadbeef-abcd-4abc-a1b2-0123456789ab": "celery-task-meta-*",

		strings.Repeat(":", 1000): "::::::::*",
		strings.Repeat("€", 1000): strings.Repeat("€", 21) + "*",
	} {
		got := ""
		for _, l := range split(name, DefaultSeparators) {
			got += l.String()
		}
		if got != want {
			t.Errorf("%.60q is folded to %q, want %q", name, got, want)
		}
	}
}

// word returns a different name for each number. It does not look like an id.
func word(i int) string {
	return strings.Map(func(digit rune) rune { return digit - '0' + 'k' }, strconv.Itoa(i))
}

// outline lists each prefix with the growth of its keys and bytes.
func outline(p Prefix) string {
	text := fmt.Sprintf("%s=%d/%d", p.Name, p.Keys-p.KeysBefore, p.Bytes-p.BytesBefore)
	var children []string
	for _, c := range p.Children {
		children = append(children, outline(c))
	}
	if children != nil {
		text += fmt.Sprint(children)
	}
	return text
}

func expectOutline(t *testing.T, r *Report, want string) {
	t.Helper()
	if got := outline(r.Total); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func shop(users int) *Tree {
	tree := NewTree(DefaultSeparators)
	for i := range users {
		tree.Add(Key{Name: "user:" + word(i) + ":cart", Type: "hash", Bytes: 30})
		tree.Add(Key{Name: "user:" + word(i) + ":seen", Type: "set", Bytes: 10, Expires: true})
	}
	tree.Add(Key{Name: "user:bot:cart", Type: "hash", Bytes: 5000})
	return tree
}

func TestManyNamesAreIDs(t *testing.T) {
	r := shop(200).Report(detail)
	expectOutline(t, r, "=401/13000[user:=401/13000[user:*:=400/8000[user:*:cart=200/6000 user:*:seen=200/2000] "+
		"user:bot:cart=1/5000]]")
	if r.Total.PersistentBytes != 11000 || r.Total.BytesByType["set"] != 2000 || r.Largest[0].Name != "user:bot:cart" {
		t.Errorf("%+v", r)
	}
	expectOutline(t, shop(200).Report(Detail{Depth: 2, Limit: 1}), "=401/13000[user:=401/13000[user:*:=400/8000 =1/5000]]")
}

// Ten users alone would keep their names, and seem to have vanished.
func TestBothSidesAreFoldedAlike(t *testing.T) {
	before := shop(10)
	before.Add(Key{Name: "gone", Bytes: 9000})
	expectOutline(t, shop(200).GrowthSince(before, detail),
		"=379/-1400[user:=380/7600[user:*:=380/7600[user:*:cart=190/5700 user:*:seen=190/1900] =0/0] gone=-1/-9000]")
}

func TestSizeIsBounded(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, namesPerLevel := range []int{8, 1 << 30} {
		tree, keys := NewTree(DefaultSeparators), testenv.Size(12_000, 200_000)
		for i := range keys {
			name := ""
			for range 10 {
				name += word(random.IntN(namesPerLevel)) + string(DefaultSeparators[random.IntN(3)])
			}
			tree.Add(Key{Name: name, Bytes: 10})
			tree.Add(Key{Name: fmt.Sprint("job:", i), Bytes: 5})
		}
		tree.Add(Key{Name: strings.Repeat("x", 1<<20), Bytes: 11})
		if nodes := tree.root.count(); nodes > nodesMax || len(tree.largest[0].Name) > nameBytesMax {
			t.Errorf("%d nodes, and a name of %d bytes", nodes, len(tree.largest[0].Name))
		}
		testenv.Contains(t, outline(tree.Report(detail).Total), fmt.Sprintf("job:*=%d/%d", keys, 5*keys))
		if inLeaves := tree.root.change(); inLeaves != float64(15*keys+11) {
			t.Errorf("the leaves have %.0f bytes for %d rounds", inLeaves, keys)
		}
	}
}

// fakeServer has a key of 100 bytes for each number, except for a few special ones. A pipeline takes it a millisecond.
type fakeServer struct {
	prefix  string
	keys    int
	special map[int]string
}

func (s fakeServer) Pipeline(_ int, calls [][]string) (replies []respclient.Value, _ error) {
	time.Sleep(time.Millisecond)
	for _, call := range calls {
		v := respclient.Value{Str: "string", Int: 100}
		switch last := call[len(call)-1]; {
		case call[0] == "SCAN":
			v = s.page(call[1], last)
		case last == "DBSIZE":
			v.Int = int64(s.keys)
		case last == "queue":
			v.Int = 5_000_000
		case last == "deleted":
			v.Kind = respclient.Null
		case strings.HasPrefix(last, "NOPERM"):
			v = respclient.Value{Kind: respclient.Error, Str: last}
		}
		replies = append(replies, v)
	}
	return replies, nil
}

func (s fakeServer) page(cursor, count string) respclient.Value {
	from, _ := strconv.Atoi(cursor)
	n, _ := strconv.Atoi(count)
	var names []respclient.Value
	for i := from; i < min(from+n, s.keys); i++ {
		name, isSpecial := s.special[i]
		if !isSpecial {
			name = fmt.Sprint(s.prefix, i)
		}
		names = append(names, respclient.Value{Kind: respclient.Bulk, Str: name})
	}
	next := respclient.Value{Kind: respclient.Bulk, Str: strconv.Itoa((from + len(names)) % s.keys)}
	return respclient.Value{Elems: []respclient.Value{next, {Elems: names}}}
}

func TestScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		scan := func(o ScanOptions, servers ...fakeServer) (*Report, error) {
			var databases []Database
			for _, s := range servers {
				databases = append(databases, Database{Server: s})
			}
			o.Wants = func(_ int, key string) bool { return key != "unwanted" }
			tree := NewTree(DefaultSeparators)
			err := tree.Scan(t.Context(), databases, o)
			return tree.Report(detail), err
		}
		large := fakeServer{prefix: "a:", keys: 1_000_000}
		small := fakeServer{"b:", 53, map[int]string{1: "deleted", 2: "unwanted", 3: "NOPERM No permissions to access a key"}}
		for _, limit := range []ScanOptions{{KeysMax: 2000}, {TimeMax: 40 * time.Millisecond}} {
			r, err := scan(limit, large, small)
			expectOutline(t, r, "=1000050/100005000[a:*=1000000/100000000 b:*=50/5000]")
			if err != nil || !r.Source.Sampled || r.Source.Measured > 5000 || r.Source.Unreadable != 1 {
				t.Errorf("%+v, %v", r.Source, err)
			}
		}
		if r, _ := scan(ScanOptions{KeysMax: 2000}, small); r.Source.Sampled {
			t.Error("a complete count is called a sample")
		}

		large.special = map[int]string{7: "queue", 8: "config"}
		r, _ := scan(ScanOptions{KeysMax: 2000}, large)
		if got := outline(r.Total); !strings.Contains(got, "queue=1/5000000") || strings.Contains(got, "config") {
			t.Errorf("single keys are multiplied: %s", got)
		}
		small.special[4] = "NOPERM this user has no permissions to run the 'pttl' command"
		if _, err := scan(ScanOptions{}, small); err == nil {
			t.Error("a refused command gives a result")
		}
	})
}

func TestLongNameIsNotCutWithinACharacter(t *testing.T) {
	tree := NewTree(DefaultSeparators)
	tree.Add(Key{Name: "a" + strings.Repeat("é", nameBytesMax), Bytes: 1})
	if name := tree.Report(Detail{Depth: 1, Limit: 1, Largest: 1}).Largest[0].Name; !strings.HasPrefix(name, "aé") {
		t.Errorf("the name is shown as %.20s", name)
	}
}
