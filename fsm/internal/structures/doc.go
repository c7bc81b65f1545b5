// Package structures groups the data structures and encodings behind keyspaces and values. They execute no commands.
package structures
