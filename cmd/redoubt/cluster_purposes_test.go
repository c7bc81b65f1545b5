package main

import (
	"maps"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestEveryCommandWithAnAddressHasAPurpose(t *testing.T) {
	unused := maps.Clone(purposes)
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		_, listed := purposes[purposeKey(cmd)]
		isGroup := cmd.HasSubCommands() && cmd.LocalNonPersistentFlags().Lookup("addr") == nil
		if cmd.Flag("addr") != nil && !isGroup && !listed {
			t.Errorf("%s is not in purposes", cmd.CommandPath())
		}
		delete(unused, purposeKey(cmd))
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(root())
	for key := range unused {
		t.Errorf("there is no command %s", key)
	}
}

func TestPurposeFollowsTheCommandLine(t *testing.T) {
	for line, want := range map[string]clusterclient.Purpose{
		"cluster drain":                                {FirstNode: true, Changes: true, OneShard: true},
		"cluster drain n1":                             {Changes: true, OneShard: true},
		"backup --this-shard":                          {OneShard: true, OneCluster: true},
		"backup --lose-recent-writes":                  {},
		"cluster check --patience 1s":                  {NoWait: true, OneCluster: true},
		"export --require-leader":                      {OneCluster: true},
		"cluster config set --force a b":               {Changes: true, NoWait: true, NeedsFinal: true},
		"cluster config set auto-finalize-upgrade yes": {Changes: true},
		"cluster add-shard b1":                         {Changes: true, NeedsFinal: true, Joining: []string{"b1"}},
	} {
		cmd, rest, err := root().Find(strings.Fields(line))
		testenv.Must(t, err)
		testenv.Must(t, cmd.ParseFlags(rest))
		testenv.Must(t, applyConnectionDefaults(cmd, cmd.Flags().Args()))
		if got := cmd.Flag("addr").Value.(addrFlag).admin.Purpose; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v", line, got)
		}
	}
}
