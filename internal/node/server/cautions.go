package server

import (
	"fmt"
	"os"
	"slices"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
)

// Cautions describes what a node is started with that does not do what its operator probably expects.
func Cautions(cfg *config.Config) []string {
	return slices.Concat(cfg.IgnoredVariables(), cfg.Leftovers(), redisFiles(cfg))
}

// redisFiles names the files in the data directory that Redis would load.
func redisFiles(cfg *config.Config) (hints []string) {
	for _, setting := range []string{"dbfilename", "appenddirname", "appendfilename"} {
		path := cfg.String("dir") + "/" + cfg.String(setting)
		if _, err := os.Stat(path); err == nil && cfg.String(setting) != "" {
			hints = append(hints, fmt.Sprintf("a node does not load the files of Redis at its start: once the cluster "+
				"runs, load them with redoubt import %s", terminal.ShellQuote(path)))
		}
	}
	return hints
}
