// Package entries groups what decodes a log entry, and follows the calls in it as they are applied.
package entries
