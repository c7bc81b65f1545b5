package redisserver

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/redoubtdb/redoubt/cluster/storage"
	"github.com/redoubtdb/redoubt/internal/app/node/join"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// checkData refuses to begin empty where the user expects data, and returns what else to say about the directory.
func (s *Server) checkData() (cautions []string, err error) {
	if id, _ := join.StoredIdentity(s.redisDir); id.NodeID != "" {
		return nil, fmt.Errorf(`%s is the data directory of the node %s: run that with "redoubt server", `+
			"or choose another with --dir", s.redisDir, id.NodeID)
	}
	dir := s.cfg.String("dir")
	id, err := join.StoredIdentity(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: choose another --port or --dir", err)
	}
	cautions = server.RedisFileHints(s.cfg, s.redisDir)
	if id.ClusterID != "" {
		return append(cautions, "continuing with the data of an earlier run in "+dir), nil
	}
	if others, _ := os.ReadDir(filepath.Dir(dir)); len(others) > 1 { // One is the file for git.
		cautions = append(cautions, "starting empty: each port or socket has its own data in "+filepath.Dir(dir)+
			", which stay until you delete them")
	}
	if master, _ := s.cfg.Master(); master != "" { // Redis too would end up with the master's data.
		return cautions, nil
	}
	return cautions, s.refuseRedisData()
}

// refuseRedisData returns an error if Redis would load a file.
func (s *Server) refuseRedisData() error {
	settings := []string{"dbfilename"}
	if s.cfg.Bool("appendonly") {
		settings = []string{"appenddirname", "appendfilename"}
	}
	for _, setting := range settings {
		path := filepath.Join(s.redisDir, s.cfg.String(setting))
		if _, err := os.Stat(path); err == nil && s.cfg.String(setting) != "" {
			return fmt.Errorf("%s has data that Redis would load, but Redoubt would start empty. Remove it, or start "+
				"once with --%s none%s", path, setting, s.importAdvice(path))
		}
	}
	return nil
}

func (s *Server) importAdvice(path string) string {
	if s.cfg.SocketOnly() {
		return " to go on without it. To load it with redoubt import, the server needs a port"
	}
	return fmt.Sprintf(" and then load it with redoubt import %s --port %d", terminal.ShellQuote(path), s.port())
}

// makeDataFolder also hides the folder from git, because test tools start the server in their project's directory.
func (s *Server) makeDataFolder() error {
	folder := filepath.Join(s.redisDir, dataFolder)
	if err := storage.MakeDir(folder); err != nil {
		return fmt.Errorf("%w: Redoubt keeps every write on disk, so give it a writable directory with --dir", err)
	}
	_ = os.WriteFile(filepath.Join(folder, ".gitignore"), []byte("*\n"), 0o644)
	return nil
}
