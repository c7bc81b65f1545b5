package server

import (
	"reflect"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/ability"
)

// missingAbilities names the nil fields of an ability.Set and of its groups.
func missingAbilities(set reflect.Value) (names []string) {
	for i := range set.NumField() {
		switch field := set.Field(i); {
		case field.Kind() == reflect.Struct:
			names = append(names, missingAbilities(field)...)
		case field.IsNil():
			names = append(names, set.Type().Field(i).Name)
		}
	}
	return names
}

// The compiler checks that the backend has the methods, but not that ability.Of fills every field.
func TestBackendResolvesEveryAbility(t *testing.T) {
	for _, tc := range []struct {
		backend any
		lacks   []string
	}{
		{new(backend), []string{"StandIn"}},
		{new(standIn), nil},
	} {
		if got := missingAbilities(reflect.ValueOf(ability.Of(tc.backend))); !slices.Equal(got, tc.lacks) {
			t.Errorf("%T lacks %q, want %q", tc.backend, got, tc.lacks)
		}
	}
}
