// Package lua is a Lua 5.1 compiler and virtual machine for use inside the state machine. Results depend only on the
// program and its input, and every run is bounded in steps and memory.
//
// Compile produces an immutable Proto that goroutines may share. A Library is a set of globals that is built once and
// then only read. A State is a single run on a single goroutine, and is released afterwards. A run leaves no trace in
// a Proto, a Library or the memory that later runs reuse.
//
// Each instruction costs a step. Slower operations, such as copies, long comparisons and backtracking, cost steps in
// proportion to their work, and each allocation costs bytes. A run that exhausts its Limits ends with an Error that the
// program cannot catch. Overlong strings, deep recursion and deeply nested source raise ordinary errors. No clock is
// involved, so fast and slow nodes stop at the same instruction.
//
// For determinism, next and pairs visit the array part in order and then the other keys in insertion order. Tables and
// functions print with a sequence number instead of an address, all NaNs print the same, and math.random starts from
// the seed given to NewState.
//
// Unlike Lua 5.1, there is no os, io, package or debug library, collectgarbage does nothing, bytecode cannot be loaded,
// there are no __gc metamethods or weak tables, and sort accepts an inconsistent order function. As in Lua 5.1, a
// coroutine cannot yield across pcall, a metamethod or a library function.
package lua
