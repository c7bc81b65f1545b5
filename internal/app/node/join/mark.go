package join

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
)

// A node whose volume is missing finds an empty directory, and after a power cut no other node may be up to tell it of
// its cluster. Its configuration file is still there, though. So a member leaves a mark beside that file, and a node
// that finds the mark without the data begins no cluster (docs/adr/0100). It may still join any.
//
// Only a cluster in use leaves a mark, because a package's first start must not stand in the way of the real cluster.

// MarkPath returns where a node keeps its mark. It returns "" without a configuration file, or if that is in the data
// directory, and would be missing with it. Several nodes may share a folder or a file, so the name depends on dir.
func MarkPath(configFile, dir string) string {
	folder, errFolder := filepath.Abs(filepath.Dir(configFile))
	dir, errDir := filepath.Abs(dir)
	if configFile == "" || errFolder != nil || errDir != nil {
		return ""
	}
	if below, err := filepath.Rel(withoutLinks(dir), withoutLinks(folder)); err == nil && filepath.IsLocal(below) {
		return ""
	}
	return filepath.Join(folder, fmt.Sprintf("cluster-id-%08x", life.DigestOf(dir)))
}

func withoutLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// markFile is the JSON in a mark.
type markFile struct {
	Cluster string `json:"cluster"`
	Dir     string `json:"dir"`
}

// mark is a node's mark, which may have no path. A node must run where it cannot write, so errors are only logged. The
// methods are safe for concurrent use.
type mark struct {
	path string
	log  *slog.Logger
	// missed is the cluster of the file, if the node has started without that cluster's data and nothing has changed
	// since.
	missed atomic.Value

	mu   sync.Mutex
	file markFile // as it was read, or as the node has last tried to write it
}

func readMark(path, dir string, contents life.Contents, log *slog.Logger) *mark {
	k := &mark{path: path, log: log}
	k.file.Dir, _ = filepath.Abs(dir) // MarkPath has succeeded in that.
	if path == "" {
		return k
	}
	var found markFile
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &found)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ignoring the file that says which cluster this node was in", "file", path, "err", err)
	}
	if err == nil && found.Dir == k.file.Dir {
		k.file = found
	}
	if contents != life.Used {
		k.missed.Store(k.file.Cluster)
	}
	return k
}

// awaited returns the cluster that keeps the node from beginning another, or "". It never blocks.
func (k *mark) awaited() string {
	id, _ := k.missed.Load().(string)
	return id
}

// set makes the mark name a cluster, or removes it if the id is empty.
func (k *mark) set(clusterID string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.missed.Store("")
	if k.path == "" || k.file.Cluster == clusterID {
		return
	}
	k.file.Cluster = clusterID
	if clusterID == "" {
		if err := os.Remove(k.path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			k.log.Warn("failed to remove the file that says which cluster this node was in", "err", err)
		}
	} else if err := atomicfile.Write(k.path, func(f *os.File) error { return json.NewEncoder(f).Encode(k.file) }); err != nil {
		k.log.Info("this node cannot note its cluster beside its configuration file, so only the other nodes can tell it "+
			"if it starts without its data", "err", err)
	}
}

// keepMark brings the mark up to date.
func (m *Member) keepMark() {
	d, r := &m.facts.Directory, &m.facts.Raft
	if m.cfg.MarkPath == "" || d.ClusterID == "" || r.Members == 0 || r.Held {
		return
	}
	machine := m.node.Machine()
	m.inUse = m.inUse || d.Contents == life.Used || r.Members > 1 || r.Sole && len(machine.Keyspaces()) > 0
	switch shard := machine.Slots(); {
	case shard != nil && shard.Removed: // Its machines are free for another cluster.
		m.mark.set("")
	case m.inUse:
		m.mark.set(d.ClusterID)
	case r.Sole: // An operator has let the node begin anew.
		m.mark.set("")
	}
}
