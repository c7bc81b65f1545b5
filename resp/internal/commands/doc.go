// Package commands is the common ground of the commands that the server answers itself, without the state machine.
//
// Each family of commands is a package below this one, and imports no other family. It has
//
//   - a type Env, which holds all that its handlers may touch: components such as the configuration, and interfaces of
//     a few methods that the family declares;
//   - its handlers, which are methods of Env;
//   - a table of entries, which describe the commands and name their handlers.
//
// To add a family, write that package and add one call of Bind to families in resp/cmd_table.go, with the function that
// fills an Env from a connection. Package pubsubcmd is a short example. Tests of a family need no server; see package
// cmdtest.
//
// A handler writes exactly one reply. It is called by the connection's owner, after all earlier commands of the
// connection have run and after the checks of arity, permissions and role. It may block, unless package resp lists it
// among those that run on an event loop. A command without the flag NoScript can also be called by a script, whose
// client has no socket.
package commands
