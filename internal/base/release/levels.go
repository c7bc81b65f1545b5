package release

// These are the highest levels of the releases. A small correction of a command asks for one of them directly.
const (
	Level010 = 1  // 0.1.0, whose level 0 behaves the same
	Level020 = 8  // 0.2.0
	Level030 = 11 // 0.3.0
	Level040 = 12 // 0.4.0
	Level050 = 13 // 0.5.0
	Level060 = 14 // 0.6.0
	Level070 = 15 // 0.7.0
	Level100 = 16 // 1.0.0
	Level110 = 17 // 1.1.0
	Level120 = 18 // 1.2.0

	// Level130 is the level of the next release. New behaviour starts here. The first change that uses it must also
	// raise fsm.LevelNewest, because a build that announced it earlier would claim behaviour that it lacks.
	Level130 = 19
)

// These are the levels at which features begin, in the order of the releases. The checks of old levels stay in the
// state machine for good, even those that only refuse an option: a refused command is in an old log, and would take
// effect in a replay. The levels of whole commands are generated, in fsm/command_levels.go.
const (
	// LevelHashes raises the listpack limit of hashes from 128 fields to Redis 7.0's 512.
	LevelHashes = 2
	// LevelScriptRollback rolls back the writes of a script that hits a limit, and allows more steps to a script that
	// has written.
	LevelScriptRollback = 3
	// LevelImports names the command and key in an import's first failure, clears failures at a full resynchronization,
	// and lets an import switch its source.
	LevelImports = 4
	// LevelSkips lets an import skip values of unsupported types.
	LevelSkips = 5
	// LevelCommands has the commands and options of Redis 7.4 to 8.10 and of Valkey 9 that release 0.1.0 lacks.
	LevelCommands = 6
	// LevelShards has slot ownership and migrations.
	LevelShards = 7
	// LevelCompat corrects replies and effects of the commands newer than Redis 7.0 to those of Redis 8.8.
	LevelCompat = 8

	// LevelGuards keeps one entry from taking all nodes down, and later writes from undoing acknowledged ones.
	LevelGuards = 9
	// LevelAnswers lets an entry carry the answers of the leader to a script's questions, and add a script to the
	// cache.
	LevelAnswers = 9
	// LevelZones has the zones of members.
	LevelZones = 10
	// LevelDocuments has JSON, search and Bloom filters with their ACL categories, and the same math in scripts on
	// every processor.
	LevelDocuments = 11

	// LevelServerIDs lets Raft know each new member by its data directory instead of by its name alone.
	LevelServerIDs = Level040
	// LevelSearchFeatures has indexes in other languages than English, synonyms, dictionaries and suggestions.
	LevelSearchFeatures = Level040
	// LevelSearchFilters lets FT.DROPINDEX DD read an index's FILTER and paths as Redis 8 does.
	LevelSearchFilters = Level040
	// LevelMemory bounds commands by the memory of the members' machines, counts search indexes in the budget, and has
	// the estimates that were corrected by measurement.
	LevelMemory = Level040
	// LevelArchiveSettings has each member's archive settings in its record, so that a leader can honour the safest.
	LevelArchiveSettings = Level040
	// LevelRedis8 reports Redis 8.4 or a chosen version, behaves as that release does, and has ACLs by database.
	LevelRedis8 = Level040
	// LevelSketches has cuckoo filters, count-min sketches, top-k and t-digest, with their ACL categories.
	LevelSketches = Level040
	// LevelFeeds has change feeds.
	LevelFeeds = Level040

	// LevelLinks has the links on which a proxy numbers its writes.
	LevelLinks = Level050
	// LevelKeyspaceEvents has a value of notify-keyspace-events for the whole cluster.
	LevelKeyspaceEvents = Level050
	// LevelNewerPayloads lets RESTORE and FUNCTION RESTORE read the payloads of Redis 8.8 and Valkey 9.1.
	LevelNewerPayloads = Level050
	// LevelKeyLocking lets scripts and functions declare the flag allow-key-locking.
	LevelKeyLocking = Level050
	// LevelMail numbers the messages between shards.
	LevelMail = Level050
	// LevelLostSlots keeps the notice that the keys of some slots were lost through a recovery.
	LevelLostSlots = Level050
	// LevelFeedAccess lets only a user read a feed who may run the commands too, and not only read the keys.
	LevelFeedAccess = Level050
	// LevelFeedCalls gives feeds the option CALLS.
	LevelFeedCalls = Level050
	// LevelFeedInheritance lets the groups of a feed follow the slots, and a stream remember the shard that it had
	// before an unshard.
	LevelFeedInheritance = Level050
	// LevelFeedGroupBytes bounds the memory of a feed's groups.
	LevelFeedGroupBytes = Level050
	// LevelFeedPositions lets readers of a feed check their positions: a stream has an identity, and a record names
	// that stream and the record's predecessor. The level also has ordered groups, a SETID that leaves no hole after
	// pending records, and SCANRATE beside groups.
	LevelFeedPositions = Level050
	// LevelFeedSpare refuses a unit whose records would push out what a group of a feed with ONFULL REFUSE has not
	// acknowledged.
	LevelFeedSpare = Level050
	// LevelFeedWork limits the work that feeds do for one entry.
	LevelFeedWork = Level050

	// LevelSeries has time series, with their ACL category.
	LevelSeries = Level060
	// LevelScanWithType gives SCAN the option WITHTYPE of Upstash, which puts each key's type behind its name.
	LevelScanWithType = Level060
	// LevelShortCursors makes the cursors of scans short.
	LevelShortCursors = Level060
	// LevelStreamMaxCount gives XREAD and XREADGROUP the option MAXCOUNT.
	LevelStreamMaxCount = Level060
	// LevelFingerprints lets a WATCH of an absent key tell which keys were created last.
	LevelFingerprints = Level060
	// LevelArgTables gives Lua functions the variable arg.
	LevelArgTables = Level060
	// LevelLimitsRollBack lets a long string or a call without an answer also stop a script and roll it back. Below
	// this level they raise ordinary errors, after which the earlier writes stay.
	LevelLimitsRollBack = Level060

	// LevelRouting lets a shard serve a proxy that has sent REDOUBT LINK ROUTES.
	LevelRouting = Level070
	// LevelRestoreRecords keeps the records by which a restore of keys can be run again.
	LevelRestoreRecords = Level070
	// LevelReserves gives the writes that free memory reserves beyond the budget.
	LevelReserves = Level070
	// LevelCharges makes a command with a CostMax cost a script only what its executor charges.
	LevelCharges = Level070
	// LevelJSONCharges makes an inspection of a JSON value pay only for the parts that it looks at.
	LevelJSONCharges = Level070
	// LevelSeriesBatches gives TS.MADD a backfill and GROUPBY a reduction, and lets late samples cause trims.
	LevelSeriesBatches = Level070
	// LevelFeedUnshardGap gives a gap, after an unshard, to the readers of a feed that are before the last arrival of
	// slots.
	LevelFeedUnshardGap = Level070
	// LevelWholeNumbers makes a command take each whole number of a script as an integer.
	LevelWholeNumbers = Level070
	// LevelWaitInScripts lets scripts call WAIT and WAITAOF, as in Redis 7.2.
	LevelWaitInScripts = Level070
	// LevelScriptCredit lets a script earn steps by removing data, and a setting raise its limit.
	LevelScriptCredit = Level070

	// LevelTentativeScripts lets a script that is known to be brief run between the writes of a pipeline.
	LevelTentativeScripts = Level110
	// LevelSharedStrings lets a run of a script share strings, and its OOM error name the limit.
	LevelSharedStrings = Level110

	// LevelKeptSettings lets the log keep settings.
	LevelKeptSettings = Level120
	// LevelEvenDraws makes RANDOMKEY draw each key with the same chance.
	LevelEvenDraws = Level120

	// LevelOneConfiguration makes every cluster keep its settings and its password in the log.
	LevelOneConfiguration = Level130
	// LevelPutBack keeps a ledger of pops, by which an element that has reached no client goes back. Time without a
	// leader no longer ages a link.
	LevelPutBack = Level130

	// LevelMachineBudget lets the memory of the members' machines bound the data.
	LevelMachineBudget = Level130
	// LevelResumption changes no entry. It shows that no node will go back to a release that lets messages bypass the
	// log while a proxy's subscriber is between two nodes (docs/adr/0097).
	LevelResumption = Level130
	// LevelTimeCorrection has the entry that sets log time, and the count of such entries in each header.
	LevelTimeCorrection = Level130
	// LevelReadCounts keeps a consumer group from having read more entries than its stream has ever had.
	LevelReadCounts = Level130
	// LevelFieldEvents changes no entry. It shows that every node knows the letters for events of a hash's fields.
	LevelFieldEvents = Level130
	// LevelShortWay changes no entry. It shows that every member may apply an entry ahead of its leader (docs/adr/0102).
	LevelShortWay = Level130
	// LevelSparedVictims spares a key that was chosen for eviction if the kept settings no longer allow its eviction.
	LevelSparedVictims = Level130
	// LevelMovedFunctions lets FUNCTION RESTORE REPLACE move a function from one library to another.
	LevelMovedFunctions = Level130
	// LevelGroupWatches lets a watch cover the consumer groups of a stream.
	LevelGroupWatches = Level130
	// LevelRulesBarShards keeps a cluster from adding its second shard while a rule of a time series crosses slots.
	LevelRulesBarShards = Level130
)
