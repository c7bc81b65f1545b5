package provision

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// maxMemoryBytesMin is the smallest limit that can be meant. A smaller number has lost its unit.
const maxMemoryBytesMin = 1 << 20

func lacksUnit(size string) bool {
	cfg := config.New()
	isNumber := strings.Trim(size, "0123456789") == "" && cfg.Derive("maxmemory", size) == nil
	return isNumber && cfg.Bytes("maxmemory") > 0 && cfg.Bytes("maxmemory") < maxMemoryBytesMin
}

// tidyArguments removes the blanks around what was typed, as in --zones "a, a, b".
func (o *Init) tidyArguments() error {
	o.Hosts, o.Zones = trimEach(o.Hosts), trimEach(o.Zones)
	for i, host := range o.Proxies {
		o.Proxies[i] = strings.TrimSpace(host)
	}
	o.MaxMemory, o.ArchiveURL = strings.TrimSpace(o.MaxMemory), strings.TrimSpace(o.ArchiveURL)
	hasComma := func(host string) bool { return strings.Contains(host, ",") }
	switch {
	case lacksUnit(o.MaxMemory):
		return fmt.Errorf("--maxmemory %s would be so many bytes; write the unit without a blank, as in 4gb", o.MaxMemory)
	case slices.Contains(o.Zones, "") && len(o.Zones) != len(o.Hosts): // The shell has split "a, b, c" at the blanks.
		return errors.New("--zones has an empty zone; part the zones by commas without blanks, as in a,b,c")
	case slices.ContainsFunc(o.Hosts, hasComma):
		return errors.New("part the hosts by blanks instead of commas, as in: redoubt init db1 db2 db3")
	}
	return nil
}

// startAgain says how to correct a founder. Init cannot do that itself, because it cannot know that no server has its
// file yet, and files with two lists of founders could begin two clusters.
func (o *Init) startAgain(p *plan) string {
	return fmt.Sprintf("The cluster begins only when all of %s run. If that list is wrong and the cluster has never begun, "+
		"start again: %s", strings.Join(p.Founders, " "), o.stepsToStartAgain())
}

func (o *Init) stepsToStartAgain() string {
	return fmt.Sprintf("stop and clear the servers that are installed, as docs/operate/MACHINES.md shows, move %s away, "+
		"and run redoubt init with the right hosts", o.Dir)
}

// omitsFounders reports whether the command line reads like that of a first run, but lacks some of the founders. It
// may be a correction, or be meant for a part of a larger cluster.
func (o *Init) omitsFounders(p *plan) bool {
	if p.Begun || o.Add || o.Renew || o.Retire || o.NewAuthority || o.DropAuthority {
		return false
	}
	namesOthers := slices.ContainsFunc(o.Hosts, func(host string) bool { return !slices.Contains(p.Founders, host) })
	return !namesOthers && len(o.Hosts) >= foundersMin && len(o.Hosts) < len(p.Founders)
}

// warnOfEarlierMistakes names the mistakes of an earlier run that this one cannot undo.
func (o *Init) warnOfEarlierMistakes(ui *terminal.UI, former, p *plan) {
	for _, host := range p.Hosts {
		if zone := former.Zones[host]; zone != strings.TrimSpace(zone) {
			ui.Warnf("%s had the zone %q, whose blanks made it a zone of its own; if that server is installed, "+
				"correct the line in its %s/%s, and restart it", host, zone, nodeService.dir, nodeConf)
		}
	}
	switch {
	case p.Cluster != "": // The cluster was seen to run, so its first hosts were right.
	case lacksUnit(p.MaxMemory): // Release 1.1.0 took "gb" in "--maxmemory 4 gb" for a host.
		ui.Warnf("maxmemory is only %s bytes, so an earlier run may have taken its unit for a host. %s", p.MaxMemory, o.startAgain(p))
	case o.omitsFounders(former):
		ui.Warnf("the hosts that you have left out stay. %s", o.startAgain(p))
	case o.Add && !p.Begun:
		ui.Printf("An added node can only join. %s.", o.startAgain(p))
	case o.Retire && p.Begun && !former.Begun:
		ui.Printf("No file of %s can begin a cluster any more. If yours has never begun, start again: %s.",
			o.Dir, o.stepsToStartAgain())
	}
}
