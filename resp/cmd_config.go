package resp

import (
	"errors"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// CONFIG reads and changes the settings of this node only. Nothing is replicated.
var configCommands = []entry{{
	Spec: containerSpec("server", "config", "2.0.0", "Reads and changes this node's settings."),
	subs: []entry{
		serverEntry("config|get parameter(parameter)...",
			-3, adminAnyTime, "2.0.0", configGet, "Returns settings and their values.").
			withComplexity("O(N) where N is the number of settings"),
		serverEntry("config|help", 2, anyTime, "5.0.0", help("config"), "Lists the subcommands."),
		serverEntry("config|resetstat", 2, adminAnyTime, "2.0.0", configResetStat, "Sets INFO's counters to zero."),
		serverEntry("config|rewrite", 2, adminAnyTime, "2.8.0", configRewrite, "Writes the settings in use into the configuration file."),
		serverEntry("config|set (parameter value)...",
			-4, adminAnyTime, "2.0.0", configSet, "Changes settings atomically.").
			withComplexity("O(N) where N is the number of settings").withTips("request_policy:all_nodes", "response_policy:all_succeeded"),
	},
}}

// shardSettings are the values that are in effect on a shard, whatever the configuration says.
var shardSettings = map[string]string{"cluster-enabled": "yes", "cluster-require-full-coverage": "no"}

func configGet(c *conn, args [][]byte) {
	pairs := c.srv.cfg.Get(stringsOf(args[2:])...)
	for i, p := range pairs {
		if value, ok := shardSettings[strings.ToLower(p[0])]; ok && c.srv.backend.Sharded() {
			pairs[i][1] = value
		}
	}
	c.w.StringMap(pairs)
}

func configSet(c *conn, args [][]byte) {
	if len(args)%2 != 0 {
		c.w.Error(command.ErrSyntax)
		return
	}
	pairs := make([][2]string, 0, (len(args)-2)/2)
	for i := 2; i < len(args); i += 2 {
		pairs = append(pairs, [2]string{string(args[i]), string(args[i+1])})
	}
	err := c.srv.cfg.Set(pairs, c.Local())
	var se *config.SetError
	switch {
	case errors.As(err, &se):
		c.w.Error(se.Text)
	case err != nil:
		c.w.Error("ERR CONFIG SET failed - " + err.Error())
	default:
		for _, p := range pairs {
			c.srv.log.Info("setting changed", "name", p[0], "value", c.srv.cfg.LogText(p[0]), "client", c.Addr)
			if s, _ := config.Lookup(p[0]); s.NoEffect != "" {
				c.srv.log.Warn("the setting has no effect", "name", p[0], "reason", s.NoEffect)
			}
		}
		c.w.Simple("OK")
	}
}

func configResetStat(c *conn, _ [][]byte) {
	c.srv.stats.Reset()
	c.srv.resetSlotStats()
	c.srv.router.SlotUse.Reset()
	c.srv.stats.ImportedBase.Store(c.srv.backend.ImportedBytes())
	c.w.Simple("OK")
}

func configRewrite(c *conn, _ [][]byte) {
	if err := c.srv.cfg.Rewrite(); err != nil {
		c.srv.log.Warn("CONFIG REWRITE failed", "err", err)
		c.w.Error(err.Error())
		return
	}
	c.srv.log.Info("configuration file rewritten", "file", c.srv.cfg.File())
	c.w.Simple("OK")
}
