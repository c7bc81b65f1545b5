// Package observe groups what times, counts and records the commands of clients.
package observe
