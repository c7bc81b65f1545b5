// Package status groups the parts that find out how the members are doing, and tell operators and clients.
package status
