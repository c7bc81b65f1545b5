// Package dataset groups the parts that work on the keys beside the paths of writes and reads. They bring what the
// state machine lacks: a clock, goroutines and the network.
package dataset
