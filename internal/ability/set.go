package ability

import (
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/leadership"
)

// Set has the abilities of one backend. Each is nil if the backend lacks it, whatever else it has, so the zero value
// stands for a plain resp.Backend. A part of the server is given only the group or the abilities that it uses.
type Set struct {
	Events   Events
	Failover Failover
	Proxy    Proxy
	Reports  Reports
	Restore  Restore
	Role     Role

	AllDictionaries AllDictionaries
	AllShards       AllShards
	ClockShifter    ClockShifter
	ConfigReviewer  ConfigReviewer
	SettingsKeeper  SettingsKeeper
	ExactSource     ExactSource
	FeedGuard       FeedGuard
	FeedLocator     FeedLocator
	FeedPacer       FeedPacer
	ImportGuard     ImportGuard
	Indexed         Indexed
	LeaderAsker     LeaderAsker
	MemoryGauge     MemoryGauge
	ModuleSource    ModuleSource
	NoOpViewer      NoOpViewer
	PeerVerifier    PeerVerifier
	PopReverser     PopReverser
	ReadEstimator   ReadEstimator
	RollCaller      RollCaller
	StandIn         StandIn
	WriteTimer      WriteTimer
}

// Events has the abilities on which messages and key events depend.
type Events struct {
	KeyspaceNotifier KeyspaceNotifier
	Lagger           Lagger
}

// Failover has the abilities that help to move leadership.
type Failover struct {
	DeathReporter DeathReporter
	DrainReporter DrainReporter
	Owner         leadership.Owner
}

// Proxy has the abilities that serve proxies.
type Proxy struct {
	ClusterNamer link.ClusterNamer
	ProxyGuide   ProxyGuide
	QuorumReader QuorumReader
}

// Reports has the abilities that add to INFO.
type Reports struct {
	BlockingReporter BlockingReporter
	FeedReporter     FeedReporter
	IndexReporter    IndexReporter
	LinkReporter     LinkReporter
	StartReporter    StartReporter
	Versioned        Versioned
}

// Restore has the abilities that help to restore a backup.
type Restore struct {
	RestoreChecker RestoreChecker
	RestoreLocator RestoreLocator
}

// Role has the abilities that describe the node's place in its cluster.
type Role struct {
	FormerShard      FormerShard
	JoinReporter     JoinReporter
	LeadershipSource LeadershipSource
	LogTimeEstimator LogTimeEstimator
	MajorityWatcher  MajorityWatcher
	MemberFinder     MemberFinder
	SyncReporter     SyncReporter
	Withdrawer       Withdrawer
}

// Of finds the abilities of a backend. It calls none of its methods, so the backend need not be open yet.
func Of(backend any) Set {
	var s Set
	s.Events.KeyspaceNotifier, _ = backend.(KeyspaceNotifier)
	s.Events.Lagger, _ = backend.(Lagger)
	s.Failover.DeathReporter, _ = backend.(DeathReporter)
	s.Failover.DrainReporter, _ = backend.(DrainReporter)
	s.Failover.Owner, _ = backend.(leadership.Owner)
	s.Proxy.ClusterNamer, _ = backend.(link.ClusterNamer)
	s.Proxy.ProxyGuide, _ = backend.(ProxyGuide)
	s.Proxy.QuorumReader, _ = backend.(QuorumReader)
	s.Reports.BlockingReporter, _ = backend.(BlockingReporter)
	s.Reports.FeedReporter, _ = backend.(FeedReporter)
	s.Reports.IndexReporter, _ = backend.(IndexReporter)
	s.Reports.LinkReporter, _ = backend.(LinkReporter)
	s.Reports.StartReporter, _ = backend.(StartReporter)
	s.Reports.Versioned, _ = backend.(Versioned)
	s.Restore.RestoreChecker, _ = backend.(RestoreChecker)
	s.Restore.RestoreLocator, _ = backend.(RestoreLocator)
	s.Role.FormerShard, _ = backend.(FormerShard)
	s.Role.JoinReporter, _ = backend.(JoinReporter)
	s.Role.LeadershipSource, _ = backend.(LeadershipSource)
	s.Role.LogTimeEstimator, _ = backend.(LogTimeEstimator)
	s.Role.MajorityWatcher, _ = backend.(MajorityWatcher)
	s.Role.MemberFinder, _ = backend.(MemberFinder)
	s.Role.SyncReporter, _ = backend.(SyncReporter)
	s.Role.Withdrawer, _ = backend.(Withdrawer)
	s.AllDictionaries, _ = backend.(AllDictionaries)
	s.AllShards, _ = backend.(AllShards)
	s.ClockShifter, _ = backend.(ClockShifter)
	s.ConfigReviewer, _ = backend.(ConfigReviewer)
	s.SettingsKeeper, _ = backend.(SettingsKeeper)
	s.ExactSource, _ = backend.(ExactSource)
	s.FeedGuard, _ = backend.(FeedGuard)
	s.FeedLocator, _ = backend.(FeedLocator)
	s.FeedPacer, _ = backend.(FeedPacer)
	s.ImportGuard, _ = backend.(ImportGuard)
	s.Indexed, _ = backend.(Indexed)
	s.LeaderAsker, _ = backend.(LeaderAsker)
	s.MemoryGauge, _ = backend.(MemoryGauge)
	s.ModuleSource, _ = backend.(ModuleSource)
	s.NoOpViewer, _ = backend.(NoOpViewer)
	s.PeerVerifier, _ = backend.(PeerVerifier)
	s.PopReverser, _ = backend.(PopReverser)
	s.ReadEstimator, _ = backend.(ReadEstimator)
	s.RollCaller, _ = backend.(RollCaller)
	s.StandIn, _ = backend.(StandIn)
	s.WriteTimer, _ = backend.(WriteTimer)
	return s
}
