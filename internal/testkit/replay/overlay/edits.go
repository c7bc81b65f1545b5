package overlay

// edit replaces a text that occurs count times in a file under GOROOT/src.
type edit struct {
	file, text, replacement string
	count                   int
}

func replace(file, text, replacement string) edit { return edit{file, text, replacement, 1} }
func after(file, text, code string) edit          { return replace(file, text, text+code+"\n") }
func before(file, text, code string) edit         { return replace(file, text, code+"\n"+text) }

func hashes(file string, count int) edit {
	return edit{"internal/runtime/maps/" + file, "typ.Hasher(", "replayHash(typ, ", count}
}

// inlinedHashes is for maps whose key is one word. The runtime hashes such a key without calling the type's Hasher,
// although the word may be an address.
func inlinedHashes(file string, count int) edit {
	const inlined = "if memHashAESImplemented && UseAeshash {"
	const address = "if typ.Key.Pointers() { k := key; hash = replayHash(typ, abi.NoEscape(unsafe.Pointer(&k)), m.seed) } else "
	return edit{"internal/runtime/maps/" + file, inlined, address + inlined, count}
}

const leaveBubble = "b := getg().bubble; getg().bubble = nil; defer func() { getg().bubble = b }()"

// edits call the code in scheduler.go.txt.
var edits = []edit{
	after("runtime/synctest.go", "\tmu      mutex\n", "replay *replayState"),
	after("runtime/synctest.go", "\t\troot:    gp,\n", "replay: newReplay(gp),"),

	// The seed says who runs next.
	after("runtime/proc.go", "func runqput(pp *p, gp *g, next bool) {\n",
		"if r := replayOf(gp); r != nil { if gp = r.admit(gp); gp == nil { return } }"),
	before("runtime/proc.go", "\tbubble := gp.bubble\n\tif bubble != nil {\n\t\tbubble.incActive()\n", "reason := gp.waitreason"),
	before("runtime/proc.go", "\t\tbubble.decActive()\n\t}\n\n\tschedule()\n",
		"if bubble.replay != nil && reason.waitsForProgram() { bubble.replay.pass(gp) }"),
	before("runtime/proc.go", "\tgdestroy(gp)\n\tschedule()\n", "if r := replayOf(gp); r != nil { r.pass(gp) }"),
	before("runtime/coro.go", "\t\tbubble.decActive()\n", "if bubble.replay != nil { bubble.replay.turn.set(gnext) }"),

	// Here a goroutine may lose its turn without blocking.
	after("runtime/chan.go", "func chansend1(c *hchan, elem unsafe.Pointer) {\n", "replayYield()"),
	after("runtime/chan.go", "func chanrecv(c *hchan, ep unsafe.Pointer, block bool) (selected, received bool) {\n", "replayYield()"),
	before("runtime/select.go", "\tgp := getg()\n\tif debugSelect {\n", "replayYield()"),
	after("internal/sync/mutex.go", "func (m *Mutex) Lock() {\n", "runtime_replayYield()"),
	after("internal/sync/runtime.go", "func runtime_nanotime() int64\n", "//go:linkname runtime_replayYield\nfunc runtime_replayYield()"),
	after("sync/rwmutex.go", "func (rw *RWMutex) RLock() {\n", "runtime_replayYield()"),
	after("sync/runtime.go", "func fatal(string)\n", "//go:linkname runtime_replayYield\nfunc runtime_replayYield()"),

	// Time must pass for a stall to end: while others wait for its locks, and after the test's function has returned.
	after("runtime/runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{\n",
		"waitReasonSyncMutexLock: true, waitReasonSyncRWMutexLock: true, waitReasonSyncRWMutexRLock: true,"),
	replace("runtime/synctest.go", "if bubble.done {\n\t\t\t//",
		"if bubble.done && (bubble.replay == nil || next > bubble.replay.stalledUntil) {\n//"),
	after("runtime/synctest.go", "func synctestWait() {\n", "if r := replayOf(getg()); r != nil { r.calm(getg().bubble.now) }"),

	// The many short goroutines of a run would spend their time on growing their stacks.
	replace("runtime/stack.go", "var startingStackSize uint32 = fixedStack", "var startingStackSize uint32 = 16 << 10"),
	after("runtime/stack.go", "func gcComputeStartingStackSize() {\n", "return"),
	after("runtime/stack.go", "func shrinkstack(gp *g) {\n", "return"),

	// All chance comes from the seed: math/rand, crypto/rand, the order of maps and of select, and the ties of timers.
	after("runtime/rand.go", "func rand() uint64 {\n",
		"if r := replayOf(getg()); r != nil { return r.next() }\nif getg() == getg().m.curg { return replayOutside.next() }"),
	replace("runtime/rand.go", "globalRand.state.Init(*seed)", "globalRand.state.Init([32]byte{})"),
	replace("runtime/rand.go", "mp.cheaprand = uint32(rand())", "mp.cheaprand = uint32(seed[0])"),
	replace("runtime/rand.go", "mp.cheaprand64 = rand()", "mp.cheaprand64 = seed[1]"),
	replace("runtime/select.go", "cheaprandn(uint32(norder + 1))", "randn(uint32(norder + 1))"),
	replace("runtime/time.go", "t.rand = cheaprand()", "t.rand = uint32(rand())"),
	{"internal/runtime/maps/map.go", "m.seed = uintptr(rand())", "m.seed = 1", 4},
	after("crypto/internal/sysrand/rand.go", "func Read(b []byte) {\n", "replayFill(b); return"),
	after("crypto/internal/sysrand/rand.go", "func fatal(string)\n", "//go:linkname replayFill\n//go:noescape\nfunc replayFill([]byte)"),

	// Addresses must not show. A select starts its timers in their order, and a map hashes them.
	replace("runtime/select.go", "\t\tif c.timer != nil {\n\t\t\tblockTimerChan(c)\n\t\t}\n\t}\n\n",
		"}\nfor _, i := range pollorder { if c := scases[i].c; c.timer != nil { blockTimerChan(c) } }\n"),
	hashes("map.go", 5), hashes("table.go", 4), hashes("runtime.go", 2),
	inlinedHashes("runtime_fast32.go", 3), inlinedHashes("runtime_fast64.go", 3),
	after("internal/runtime/maps/runtime.go", "func rand() uint64\n",
		"//go:linkname replayHash\nfunc replayHash(*abi.MapType, unsafe.Pointer, uintptr) uintptr"),
	replace("internal/sync/hashtriemap.go", "ht.keyHash = mapType.Hasher",
		"ht.keyHash = func(key unsafe.Pointer, seed uintptr) uintptr { return replayHash(mapType, key, seed) }"),
	after("internal/sync/hashtriemap.go", "func runtime_rand() uint64\n",
		"//go:linkname replayHash\nfunc replayHash(*abi.MapType, unsafe.Pointer, uintptr) uintptr"),

	// Nor must real time, by which a mutex starves, or a collection, which empties pools, clears weak pointers and runs
	// cleanups.
	after("runtime/sema.go", "func internal_sync_nanotime() int64 {\n", "if b := getg().bubble; b != nil { return b.now }"),
	replace("runtime/mgc.go", "if poolcleanup != nil {", "if false {"),
	after("runtime/mheap.go", "func internal_weak_runtime_registerWeakPointer(p unsafe.Pointer) unsafe.Pointer {\n",
		"if r := replayOf(getg()); r != nil { r.kept = append(r.kept, p) }"),
	after("runtime/mcleanup.go", "func AddCleanup[T, S any](ptr *T, cleanup func(S), arg S) Cleanup {\n",
		"if getg().bubble != nil { return Cleanup{} }"),

	// Package sparethread asks for a second processor. That has pools of its own, and chance would decide who gets it.
	after("runtime/debug.go", "func GOMAXPROCS(n int) int {\n", "if replayOf(getg()) != nil { n = 0 }"),

	// Package os/signal waits for a goroutine outside the bubble. The caller keeps its turn meanwhile.
	after("runtime/signal_unix.go", "func sigenable(sig uint32) {\n", leaveBubble),
	after("runtime/signal_unix.go", "func sigdisable(sig uint32) {\n", leaveBubble),
}
