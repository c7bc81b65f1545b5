// Package measure groups what adds up memory, progress and time for reports.
package measure
