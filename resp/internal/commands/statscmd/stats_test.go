package statscmd

import (
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
	"github.com/redoubtdb/redoubt/resp/internal/observe/callstats"
	"github.com/redoubtdb/redoubt/resp/stats"
)

type standalone struct{}

func (standalone) ClusterMode() bool { return false }

func newEnv() Env {
	cfg := config.New()
	return Env{Calls: callstats.NewRecorder(nil, cfg, cmdtest.Now), Config: cfg, Roles: standalone{}, Now: cmdtest.Now}
}

// SLOWLOG and COMMANDLOG's type SLOW are one log.
func TestCommandLogs(t *testing.T) {
	e := newEnv()
	entry := stats.LogEntry{At: cmdtest.Now(), Value: 7, Client: "a", Name: "n"}
	e.Calls.Logs[callstats.SlowLog].Add(entry, [][]byte{[]byte("GET")}, 10)
	cmdtest.Run(t, slices.Concat(SlowLog, CommandLog), e, `
		SLOWLOG GET => *1 *6 :0 :1000000000 :7 *1 $3 GET $1 a $1 n
		SLOWLOG GET -2 => -ERR count should be greater than or equal to -1
		COMMANDLOG LEN large-reply => :0
		COMMANDLOG LEN fast => -ERR type should be one of the following: ...
		COMMANDLOG RESET slow => +OK
		SLOWLOG LEN => :0`)
}

func TestHotKeysSession(t *testing.T) {
	cmdtest.Run(t, HotKeys, newEnv(), `
		HOTKEYS GET => $-1
		HOTKEYS START METRICS 1 CPU => +OK
		HOTKEYS START METRICS 1 CPU => -ERR hotkey tracking session already in progress
		HOTKEYS RESET => -ERR hotkey tracking session in progress, stop tracking first
		HOTKEYS STOP => +OK
		HOTKEYS RESET => +OK`)
}
