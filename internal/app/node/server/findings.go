package server

import (
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/internal/base/contract/scriptlimit"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

// findings implements cluster.Config.Findings. The status, the console, the strict check, the checklist and the choice
// of a transfer's target all follow from what is added here. The leader asks about once a second.
func (s *server) findings() (all []finding.Finding) {
	if text := s.writeRefusal(); text != "" {
		all = append(all, finding.Finding{Topic: finding.Health, Text: text, Advisory: true})
	}
	if text := s.warmUp.currentObstacle(); text != "" {
		all = append(all, finding.Finding{Topic: finding.Bootstrap, Text: "it serves no data: " + text})
	}
	if s.resp.Full() && !s.cfg.Bool("witness") {
		text := fmt.Sprintf("it has reached maxclients (%d), and turns new clients away: raise that, or close idle "+
			"connections", s.cfg.Int("maxclients"))
		all = append(all, finding.Finding{Topic: finding.Connections, Text: text})
	}
	if f := heaproom.Fragmented(); f.Short {
		all = append(all, finding.Finding{Topic: finding.Memory, Text: f.Advice()})
	}
	for _, script := range s.stoppedScripts() {
		all = append(all, scriptFinding(script))
	}
	for _, text := range s.cfg.Leftovers() {
		all = append(all, finding.Finding{Topic: finding.Bootstrap, Text: text, Advisory: true})
	}
	for _, text := range slices.Concat(s.settingsFindings(), s.cacheWarnings()) {
		all = append(all, finding.Finding{Topic: finding.Settings, Text: text, Advisory: true})
	}
	if v := s.member.Verdict(); v.Standing == life.Doubtful {
		all = append(all, finding.Finding{Topic: finding.Bootstrap, Text: v.Text()})
	}
	if text := s.peerPort.Key.Finding(); text != "" {
		all = append(all, finding.Finding{Topic: finding.Settings, Text: text, Advisory: true})
	}
	if text := s.plainText(); text != "" {
		all = append(all, finding.Finding{Topic: finding.Certificates, Text: text, Advisory: true})
	}
	if s.keys == nil {
		return all
	}
	if text := s.uncoveredAuto(); text != "" {
		all = append(all, finding.Finding{Topic: finding.Certificates, Text: text})
	}
	if err := s.keys.Defect(); err != nil {
		all = append(all, finding.Finding{Topic: finding.Certificates, Text: err.Error()})
	}
	if why := s.keys.Rejection(); why != "" {
		text := "it keeps its old certificate until it restarts, so mend the new files: " + why
		all = append(all, finding.Finding{Topic: finding.Certificates, Text: text, Advisory: true})
	}
	return all
}

// cacheWarnings returns nothing on a witness, which evicts nothing.
func (s *server) cacheWarnings() []string {
	if s.cfg.Bool("witness") {
		return nil
	}
	return s.cfg.CacheWarnings()
}

// writeRefusal returns why this node leads but refuses ordinary writes, or "".
func (s *server) writeRefusal() string {
	if node := s.opened.Load(); node != nil {
		return explainWriteRefusal(node, s.cfg)
	}
	return ""
}

func (s *server) stoppedScripts() []scriptlimit.Stopped {
	if node := s.opened.Load(); node != nil {
		return node.Machine().StoppedScripts(s.clock.Now().UnixMilli())
	}
	return nil
}

// scriptFinding files a script under the topic of its remedy.
func scriptFinding(script scriptlimit.Stopped) finding.Finding {
	topic, remedy := finding.Settings, "raise "+scriptlimit.Setting
	if script.Limit == scriptlimit.Memory {
		topic, remedy = finding.Memory, "give the nodes a higher memory limit"
	}
	text := fmt.Sprintf("it keeps stopping the script %s for lack of %s: let the script do less in one call, or %s",
		script.Name, script.Limit, remedy)
	return finding.Finding{Topic: topic, Text: text, Advisory: true}
}
