package transport

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// keyFile is one node's view of a file system, which maps paths to keys.
type keyFile struct {
	path, key string
	files     *sync.Map
	due       atomic.Bool
	reads     atomic.Int32
}

func (k *keyFile) Own() (string, []byte) { return k.path, []byte(k.key) }
func (k *keyFile) Due() bool             { return k.due.Load() }

func (k *keyFile) Read(path string, _ Identity) []byte {
	k.reads.Add(1)
	key, _ := k.files.Load(path)
	text, _ := key.(string)
	return []byte(text)
}

func startWithKey(t *testing.T, id, path string, files *sync.Map, tweak ...func(*Config)) (*node, *keyFile) {
	k := &keyFile{path: path, key: "key of " + id, files: files}
	files.Store(path, k.key)
	return startNode(t, id, append(tweak, noSecret, func(c *Config) { c.KeyFiles = k })...), k
}

func TestKeyFileAdmitsOnlyThoseWhoCanReadIt(t *testing.T) {
	for name, layer := range map[string]*TLSConfig{"plain": nil, "TLS": optionalTLS(t)} {
		t.Run(name, func(t *testing.T) {
			var files sync.Map
			var verified sync.Map
			a, key := startWithKey(t, "a", "/a", &files, withTLS(layer), func(c *Config) {
				c.Verify = func(peer Identity) error { verified.Store(peer.NodeID, true); return nil }
			})
			member, _ := startWithKey(t, "member", "/member", &files, withTLS(layer))
			otherUser, _ := startWithKey(t, "user", "/user", new(sync.Map), withTLS(layer))
			container, _ := startWithKey(t, "container", "/a", new(sync.Map))
			strangers := []*node{otherUser, container, startNode(t, "older", noSecret)}

			for _, n := range strangers {
				n.mustEcho(t, a.Addr(), "hi")
				if peer, err := a.echo(n.Addr(), "hi"); err != nil || peer.ProvedKey {
					t.Fatalf("%+v, %v", peer, err)
				}
			}
			key.due.Store(true)
			if peer, err := member.echo(a.Addr(), "hi"); err != nil || !peer.ProvedKey || !peer.RequiresKey {
				t.Fatalf("%+v, %v", peer, err)
			}
			a.mustEcho(t, member.Addr(), "hi")
			if own := a.Drop(func(peer Identity) bool { return !peer.ProvedKey }); own > 0 {
				t.Errorf("%d connections without a proof were still open", own)
			}
			verified.Clear()
			key.reads.Store(0)
			for _, n := range strangers {
				wantErr(t, n.Handshake(t.Context(), a.Addr()), ErrNoKey, "masterauth")
			}
			if key.reads.Load() > 0 {
				t.Error("a stranger has made the node open a file")
			}
			for _, n := range strangers {
				wantErr(t, a.Handshake(t.Context(), n.Addr()), ErrNoKey, "masterauth")
			}
			_, _, err := otherUser.call(Target{Addr: a.Addr(), Shard: true}, ShardMethodMin, nil)
			wantErr(t, err, ErrNoKey, "masterauth")
			for id := range verified.Range {
				t.Errorf("Verify has heard of %s", id)
			}
		})
	}
}

// A process that cannot read a node's key must not make that node believe that its cluster requires keys.
func TestOnlyAProvedPeerCountsAsRequiringKeys(t *testing.T) {
	var files sync.Map
	seen := make(chan Identity, 1)
	a, _ := startWithKey(t, "a", "/a", &files, func(c *Config) {
		c.Verify = func(peer Identity) error { seen <- peer; return nil }
	})
	stranger, key := startWithKey(t, "stranger", "/stranger", new(sync.Map))
	files.Store(key.path, key.key)
	key.due.Store(true)
	if err := stranger.Handshake(t.Context(), a.Addr()); !errors.Is(err, ErrNoKey) || len(seen) > 0 {
		t.Errorf("%v, and %d peers were verified", err, len(seen))
	}
	testenv.Contains(t, Cure(ErrNoKey), "one masterauth")
}
