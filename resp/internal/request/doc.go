// Package request groups the steps between the arrival of a command and its reply: checks, routing, batches and
// outcomes.
package request
