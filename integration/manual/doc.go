// Package manual does what the manual tells a reader to do: it runs the commands and programs of the pages as they are
// written, and uses the console in a browser. The tests whose names start with TestPage need root.
package manual
