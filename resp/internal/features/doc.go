// Package features groups a node's part in what the state machine offers: events, scripts, searches and users.
package features
