// Package middle groups what packages resp and cluster build on, and what itself may need the state machine: the
// archive, the HTTP API and transfers of leadership.
package middle
