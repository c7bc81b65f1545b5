package server

import (
	"fmt"
	"os"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Cautions describes what a node is started with that does not do what its operator probably expects.
func Cautions(cfg *config.Config) []string {
	dir := cfg.String("dir")
	cautions := slices.Concat(cfg.IgnoredVariables(), cfg.Leftovers(), cfg.DirWarnings(), cfg.CacheWarnings(),
		RedisFileHints(cfg, dir))
	if setting, _ := config.Lookup("dir"); dir == setting.Default { // The default of Redis is the working directory.
		cautions = append(cautions, RedisFileHints(cfg, ".")...)
	}
	return cautions
}

// RedisFileHints names the files in a directory that Redis would load.
func RedisFileHints(cfg *config.Config, dir string) (hints []string) {
	for _, setting := range []string{"dbfilename", "appenddirname", "appendfilename"} {
		path := dir + "/" + cfg.String(setting)
		if _, err := os.Stat(path); err == nil && cfg.String(setting) != "" {
			hints = append(hints, fmt.Sprintf("a node does not load the files of Redis at its start: once the cluster "+
				"runs, load them with redoubt import %s", terminal.ShellQuote(path)))
		}
	}
	return hints
}
