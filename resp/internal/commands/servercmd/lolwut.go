package servercmd

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Lolwut is the table of LOLWUT, from whose last line programs parse the version. As in Redis, it is flagged as a read.
var Lolwut = []commands.Entry[Env]{{
	Spec: command.Spec{
		Syntax: "lolwut [VERSION version]",
		Arity:  -1, Flags: command.ReadOnly | command.Fast, Group: "server", Since: "5.0.0",
		Effect:  effect.Query,
		Summary: "Draws a redoubt and prints the version.", Complexity: "O(1)",
	}, Run: Env.lolwut,
}}

func (e Env) lolwut(w *wire.Writer, args [][]byte) {
	if len(args) >= 3 && command.IsWord(args[1], "version") {
		if _, ok := commands.ParseInt(w, args[2]); !ok {
			return
		}
	}
	w.Verbatim("txt", drawRedoubt()+"\nRedis ver. "+e.Backend.ReportedVersion()+"\n")
}

// The sizes of the drawing, in characters.
const (
	fortColumns   = 64
	fortRows      = 9
	towerColumns  = 7
	towerRowsMin  = 5
	towerRowsMore = 4
	wallColumns   = 4
	wallMore      = 8
	wallRows      = 3
)

// drawRedoubt draws random towers and walls with battlements.
func drawRedoubt() string {
	var heights []int
	run := func(columns, height int) { heights = append(heights, slices.Repeat([]int{height}, columns)...) }
	for len(heights) < fortColumns {
		run(towerColumns, towerRowsMin+rand.IntN(towerRowsMore))
		run(wallColumns+rand.IntN(wallMore), wallRows)
	}
	run(towerColumns, towerRowsMin)
	var b strings.Builder
	for row := fortRows; row > 0; row-- {
		line := make([]byte, len(heights))
		for x, h := range heights {
			line[x] = fortStone(x, row, h)
		}
		b.WriteString(strings.TrimRight(string(line), " ") + "\n")
	}
	return b.String()
}

func fortStone(x, row, height int) byte {
	switch {
	case row > height:
		return ' '
	case row == height: // the battlement
		return " #"[(x+1)%2]
	case row == height-2 && height > wallRows && rand.IntN(6) == 0:
		return 'o' // an embrasure
	case row == 1:
		return '='
	}
	return "#|"[(x+2*row)/4%2]
}
