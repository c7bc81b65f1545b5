package generic

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/commands/cmdutil"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/quicklist"
	"github.com/redoubtdb/redoubt/fsm/store"
)

var sortCommands = []engine.Command{
	{Spec: command.Spec{
		Syntax: "sort key [BY pattern#1] [LIMIT offset count] [GET pattern#1]... order[ASC | DESC] sorting[ALPHA] " +
			"[STORE destination#2]",
		Arity: -2, Flags: command.Write | command.DenyOOM | command.MovableKeys, Group: "generic", Since: "1.0.0",
		Keys: append(sortKeys(), command.KeySpec{Flags: command.OW | command.Update}), KeysFunc: findSortKeys,
		OnlyReads: cmdutil.StoresNothing, Categories: sortCategories,
		Summary:    "Sorts the elements of a list, a set or a sorted set, and returns or stores them.",
		Complexity: "O(N*log(N)) for N elements, O(N) where they are taken as they come",
	}, Run: sortOrStore, CostMax: cmdutil.PerElement(40), Amplifies: true},
	{Spec: command.Spec{
		Syntax: "sort_ro key [BY pattern#1] [LIMIT offset count] [GET pattern#1]... order[ASC | DESC] sorting[ALPHA]",
		Arity:  -2, Flags: command.ReadOnly | command.MovableKeys, Group: "generic", Since: "7.0.0",
		Keys: sortKeys(), KeysFunc: func(args [][]byte) []command.KeyRef { return findSortKeys(args)[:1] },
		Categories: sortCategories,
		Summary:    "Sorts the elements of a list, a set or a sorted set.",
		Complexity: "O(N*log(N)) for N elements, O(N) where they are taken as they come",
	}, Run: sortReadOnly, CostMax: cmdutil.PerElement(40)},
}

var sortCategories = []string{"set", "sortedset", "list", "dangerous"}

// sortKeys describes the source key and the unknown keys that BY and GET patterns read.
func sortKeys() []command.KeySpec {
	return []command.KeySpec{engine.KeyAt(1, command.RO|command.Access), {Flags: command.RO | command.Access}}
}

// findSortKeys returns the source key and the destination of the last STORE, skipping the arguments of other options.
func findSortKeys(args [][]byte) []command.KeyRef {
	keys := []command.KeyRef{{Pos: 1, Flags: command.RO | command.Access}}
	for i := 2; i < len(args); i++ {
		switch {
		case engine.IsOption(args[i], "limit"):
			i += 2
		case engine.IsOption(args[i], "get"), engine.IsOption(args[i], "by"):
			i++
		case engine.IsOption(args[i], "store") && i+1 < len(args):
			keys = append(keys[:1], command.KeyRef{Pos: i + 1, Flags: command.OW | command.Update})
			i++
		}
	}
	return keys
}

// parseSort parses the options of SORT and SORT_RO. A pattern can name any key, so patterns require allKeys, the ACL
// permission to read every key.
func parseSort(args [][]byte, readOnly, allKeys bool, r command.Reply) (o sortOptions, ok bool) {
	o.count = -1
	for i := 0; i < len(args); i++ {
		left := len(args) - i - 1
		switch opt := args[i]; {
		case engine.IsOption(opt, "asc"):
			o.desc = false
		case engine.IsOption(opt, "desc"):
			o.desc = true
		case engine.IsOption(opt, "alpha"):
			o.alpha = true
		case engine.IsOption(opt, "limit") && left >= 2:
			if o.offset, o.count, ok = cmdutil.IntPair(args[i+1], args[i+2], r); !ok {
				return o, false
			}
			i += 2
		case engine.IsOption(opt, "store") && left >= 1 && !readOnly:
			i++
			o.stores, o.store = true, args[i]
		case engine.IsOption(opt, "by") && left >= 1:
			i++
			by := parseSortPattern(args[i])
			if by.hasStar && !allKeys {
				r.Error("ERR BY option of SORT denied due to insufficient ACL permissions.")
				return o, false
			}
			o.by, o.noSort = &by, o.noSort || !by.hasStar
		case engine.IsOption(opt, "get") && left >= 1:
			i++
			if !allKeys {
				r.Error("ERR GET option of SORT denied due to insufficient ACL permissions.")
				return o, false
			}
			o.gets = append(o.gets, parseSortPattern(args[i]))
		default:
			r.Error(command.ErrSyntax)
			return o, false
		}
	}
	return o, true
}

func sortReadOnly(tx *engine.Tx, c *command.Call, r command.Reply) {
	if rows, _, ok := sortValue(tx, c, true, r); ok {
		replyRows(rows, r)
	}
}

func sortOrStore(tx *engine.Tx, c *command.Call, r command.Reply) {
	rows, o, ok := sortValue(tx, c, false, r)
	switch {
	case !ok:
	case o.stores:
		storeRows(tx, o.store, rows, r)
	default:
		replyRows(rows, r)
	}
}

// sortSteps is the work of sorting one element, or of looking up a pattern for it.
const sortSteps = 50

// sortValue computes the result of SORT or SORT_RO.
func sortValue(tx *engine.Tx, c *command.Call, readOnly bool, r command.Reply) (rows []patternValue, o sortOptions, ok bool) {
	defer tx.AsRead()()
	o, ok = parseSort(c.Args[2:], readOnly, tx.Caller == nil || tx.Caller.ReadsAllIn(tx.DB, c.Spec, c.Args), r)
	if !ok {
		return nil, o, false
	}
	if tx.ActsAsShard() && o.lookupOption() != "" {
		r.Error("ERR " + o.lookupOption() + " option of SORT denied in Cluster mode.")
		return nil, o, false
	}
	it, q, ok := engine.Find[sequence](tx, c.Args[1], r)
	if !ok || it == nil {
		return nil, o, ok
	}
	if o.noSort && (o.stores || tx.Scripted) && q.Kind() == store.KindSet {
		// Redis sorts in this case too, because its replicas do not share the iteration order of a set.
		o.noSort, o.by, o.alpha = false, nil, true
	}
	s := sorter{tx: tx, sortOptions: &o, budget: sortWorkMax}
	if !s.affordElements(q) {
		return nil, o, false
	}
	elems, errText := s.elements(q)
	if errText == "" {
		rows, errText = s.rows(elems)
	}
	if errText != "" {
		r.Error(errText)
		return nil, o, false
	}
	return rows, o, true
}

func replyRows(rows []patternValue, r command.Reply) {
	r.Array(len(rows))
	for _, f := range rows {
		if f.found {
			r.BulkString(f.text)
		} else {
			r.Null()
		}
	}
}

// storeRows overwrites key with a list of the rows, in which missing values become empty strings.
func storeRows(tx *engine.Tx, key []byte, rows []patternValue, r command.Reply) {
	bytes := 0
	for _, f := range rows {
		bytes += store.ListElementSize(len(f.text))
	}
	if !tx.Reserve(bytes, r) {
		return
	}
	if len(rows) > 0 {
		l := store.NewList(tx.State.Gen)
		for _, f := range rows {
			l.Elems.Push(quicklist.Back, store.UnsafeBytes(f.text))
		}
		tx.Set(key, store.Value{Obj: l}, 0)
		tx.Event(command.EventList, "sortstore", key)
	} else if it := tx.Lookup(key); it != nil {
		tx.DeleteAndNotify(key, it)
	}
	r.Int(int64(len(rows)))
}
