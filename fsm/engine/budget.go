package engine

import (
	"cmp"
	"math"
	"sync/atomic"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// budget bounds the memory that the calls of a Tx take (docs/adr/0041). In an entry it decides outcomes, so every
// number that enters it must be a function of the replicated state: an estimate from lengths and counts, never a
// capacity or a representation. Changing an estimate requires a new cluster level.
type budget struct {
	// limit bounds the data plus the three amounts below. It is 0 if there is none.
	limit int64
	Bounds
	// dataBefore is the size of the data when the entry began, plus what its calls have reserved without using it.
	dataBefore int64
	// borrowed lasts until the current call ends, pinned until the current script does, and held until the unit does.
	borrowed, pinned, held int64
	refused                bool // the current call has been refused
	spent                  int  // the steps of the current call; see Spend and Charge
	bill                   bill
	// readers is nil in an entry. Otherwise it sums up what concurrent reads take, of which posted is this one's part.
	readers *atomic.Int64
	posted  int64
	// cleared is the working memory for which the heap has been prepared. See prepareHeap.
	cleared int64
}

// Bounds are the parts of a budget that release.LevelMemory has added. The zero value adds nothing.
type Bounds struct {
	// Indexes is the memory of the search indexes, which the limit must leave room for.
	Indexes int64
	// Machine is what the smallest machine has free, or 0. It bounds what the calls of one entry allocate together, or
	// the reads in progress. Unlike the limit it ignores the size of the data, which may overstate their memory.
	Machine int64
	// Consumers is how far ReserveForConsumer may exceed the limit.
	Consumers int64
}

const (
	// workingShare is the fraction of the limit that is available as working memory however large the data are, so
	// that reads, and scripts that remove data, work when memory is full.
	workingShare = 8
	// heapStepShare is the fraction of the limit that makes a step of prepareHeap.
	heapStepShare = 16
	// postBytesMin keeps small reads from contending for the counter that they share.
	postBytesMin = 64 << 10
	// ArgBytes is the overhead that an argument is assumed to have once it is stored.
	ArgBytes = 64
)

// LimitMemory bounds the data plus what the calls of tx allocate. A Tx begins without a limit, which suits commands
// that another shard has acknowledged. Concurrent reads pass a common counter as readers, and an entry passes nil.
func (tx *Tx) LimitMemory(bytes int64, readers *atomic.Int64) {
	tx.budget.limit, tx.budget.readers = bytes, readers
}

// SetBounds completes LimitMemory. It is called once, before the first call.
func (tx *Tx) SetBounds(b Bounds) {
	tx.budget.Bounds, tx.budget.dataBefore = b, tx.State.DBs[0].Total.Bytes
}

// Limited reports whether there is a memory limit, which covers the data too.
func (tx *Tx) Limited() bool { return tx.budget.limit != 0 }

// MayRefuse reports whether Reserve and Borrow can fail, because of a limit or of the machine's memory.
func (tx *Tx) MayRefuse() bool { return tx.budget.limit != 0 || tx.budget.Machine != 0 }

// machineRoom returns how much more the machine has room for.
func (tx *Tx) machineRoom() int64 {
	b, s := &tx.budget, tx.State
	if b.Machine == 0 {
		return math.MaxInt64
	}
	return b.Machine - (s.DBs[0].Total.Bytes - b.dataBefore) - s.Undo.retained() - b.working()
}

// Room returns the number of bytes by which the data may grow. It is negative if they are over the limit.
func (tx *Tx) Room() int64 {
	if !tx.Limited() {
		return math.MaxInt64
	}
	b, s := &tx.budget, tx.State
	return b.limit - b.Indexes - s.DBs[0].Total.Bytes - s.FeedBytes() - s.Blocked.bytes - s.Undo.retained() - b.working()
}

// working returns the memory in use besides the data.
func (b *budget) working() int64 {
	n := b.borrowed + b.pinned + b.held
	if b.readers != nil {
		n += b.readers.Load() - b.posted
	}
	return n
}

// canBorrow reports whether that much more working memory is available.
func (tx *Tx) canBorrow(bytes int64) bool {
	b := &tx.budget
	return !tx.Limited() || b.working()+bytes <= b.limit/workingShare || bytes <= tx.PinRoom()
}

// post tells the other reads what this one takes.
func (b *budget) post() {
	if b.readers == nil {
		return
	}
	if n := b.borrowed + b.pinned; n < b.posted || n >= b.posted+postBytesMin {
		b.readers.Add(n - b.posted)
		b.posted = n
	}
}

// prepareHeap moves garbage out of the way each time the working memory has grown by a step. bytes were just charged,
// and a slice that holds the earlier ones may be about to be copied. It decides nothing.
func (tx *Tx) prepareHeap(bytes int64) {
	b := &tx.budget
	n := b.borrowed + b.pinned
	if tx.Logged() {
		tx.State.noteAllocation(bytes, n)
	}
	if b.cleared = min(b.cleared, n-bytes); n-b.cleared > cmp.Or(b.limit, b.Machine)/heapStepShare {
		heaproom.Make(max(bytes, n/2))
		b.cleared = n
	}
}

// Reserve charges for bytes by which the current call is about to grow the data. If they do not fit, it replies with an
// OOM error and returns false. The executor must call it before it allocates them, and before it changes anything.
func (tx *Tx) Reserve(bytes int, r command.Reply) bool {
	n := int64(bytes)
	return !tx.MayRefuse() || n <= 0 || tx.charge(n, n <= tx.Room() && n <= tx.machineRoom(), r)
}

// ReserveForConsumer is like Reserve, for the pending entries of a stream. Consumers are how a full stream drains, so
// they have some room that producers cannot take.
func (tx *Tx) ReserveForConsumer(bytes int, r command.Reply) bool {
	if n := int64(bytes); n > max(tx.Room(), 0) && n-tx.budget.Consumers <= tx.Room() {
		return tx.Borrow(bytes, r)
	}
	return tx.Reserve(bytes, r)
}

// ReserveLazily is like Reserve, for growth that takes no memory until later writes change it, such as padding or a
// copy that shares its parts. A limit counts it in full, but the machine's memory does not refuse it.
func (tx *Tx) ReserveLazily(bytes int, r command.Reply) bool {
	n := int64(max(bytes, 0))
	if tx.Limited() && n > 0 && !tx.charge(n, n <= tx.Room(), r) {
		return false
	}
	tx.budget.dataBefore += n
	return true
}

// Borrow is like Reserve, for memory that is garbage once the call has ended.
func (tx *Tx) Borrow(bytes int, r command.Reply) bool {
	n := int64(bytes)
	return !tx.MayRefuse() || tx.charge(n, tx.canBorrow(n) && n <= tx.machineRoom(), r)
}

// Repay takes back working memory that the current call has borrowed.
func (tx *Tx) Repay(bytes int) {
	tx.budget.borrowed = max(tx.budget.borrowed-int64(bytes), 0)
	tx.budget.post()
}

func (tx *Tx) charge(bytes int64, fits bool, r command.Reply) bool {
	if !fits {
		tx.Refuse(r)
		return false
	}
	tx.budget.borrowed += bytes
	tx.prepareHeap(bytes)
	tx.budget.post()
	return true
}

// LimitPayload keeps a reader from decoding a value that does not fit. A value is in memory twice while it is decoded.
func (tx *Tx) LimitPayload(in *rdb.Reader) {
	if !tx.MayRefuse() {
		return
	}
	room := int(min(tx.Room(), tx.machineRoom(), math.MaxInt))
	in.LimitValues(max(room/2, 1))
	if tx.HasLevel(release.LevelMemory) {
		in.LimitDecoding(max(room, 1))
	}
}

// Refuse answers the current call with an OOM error because it does not fit into the budget.
func (tx *Tx) Refuse(r command.Reply) {
	tx.budget.refused = true
	r.Error(command.ErrOOM)
}

// Refused reports whether the latest call did not fit into the budget.
func (tx *Tx) Refused() bool { return tx.budget.refused }

// EndCall releases what the current call has reserved or borrowed. What it has stored counts as data from now on.
func (tx *Tx) EndCall() {
	if b := &tx.budget; b.borrowed != 0 {
		b.borrowed = 0
		b.post()
	}
}

// Pin charges for a script's own memory, which lasts until Unpin. It reports whether the bytes are available.
func (tx *Tx) Pin(bytes int64) bool {
	if !tx.canBorrow(bytes) {
		return false
	}
	tx.budget.pinned += bytes
	tx.prepareHeap(bytes)
	tx.budget.post()
	return true
}

// Unpin releases everything that Pin has charged for.
func (tx *Tx) Unpin() {
	tx.budget.pinned = 0
	tx.budget.post()
}

// Hold charges for the events of a script's call, which are queued until EndUnit. It reports whether the bytes are
// available. They are charged on every node, whether or not anybody listens there.
func (tx *Tx) Hold(bytes int) bool {
	if !tx.Limited() {
		return true
	}
	fits := tx.canBorrow(int64(bytes))
	if fits {
		tx.budget.held += int64(bytes)
	}
	return fits
}

// heldBytesMax is how much of the events of a unit may wait for the end of the entry.
const heldBytesMax = 1 << 10

// EndUnit releases what Hold has charged for.
func (tx *Tx) EndUnit() {
	if tx.budget.held > heldBytesMax {
		tx.State.DeliverEvents()
	}
	tx.budget.held = 0
}

// StoredBytes estimates what the arguments of a call take once they are stored.
func StoredBytes(args [][]byte) int64 {
	n := ArgBytes * len(args)
	for _, a := range args {
		n += len(a)
	}
	return int64(n)
}
