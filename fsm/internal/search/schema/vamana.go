package schema

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/internal/search/cmdargs"
	"github.com/redoubtdb/redoubt/fsm/internal/search/vector"
	"github.com/redoubtdb/redoubt/fsm/internal/stable/unicode15"
)

// Vamana has the options of a field of Redis's algorithm SVS-VAMANA, as FT.INFO repeats them. Such a field gets the
// same graph as one of HNSW, with as many links and as wide a search. The options of compression have no effect.
type Vamana struct {
	GraphMaxDegree, ConstructionWindowSize int
	// Compression is "" for none. TrainingThreshold is 0 without it, and Reduce without LeanVec.
	Compression               string
	TrainingThreshold, Reduce int
}

// Compressions are the arguments of COMPRESSION.
var Compressions = []string{"LVQ4", "LVQ8", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"}

// The defaults and the limit of Redis.
const (
	vamanaDegree, vamanaWindow = 32, 200
	trainingThresholdMin       = 1024
	trainingThresholdDefault   = 10 * trainingThresholdMin
)

// take reads the value of an option, unless it is none of SVS-VAMANA.
func (v *Vamana) take(p *vector.Params, name string, list *cmdargs.Reader) bool {
	switch of := "vector similarity " + name; name {
	case "GRAPH_MAX_DEGREE":
		v.GraphMaxDegree = list.Int(of, 1, math.MaxInt32)
	case "CONSTRUCTION_WINDOW_SIZE":
		v.ConstructionWindowSize = list.Int(of, 1, math.MaxInt32)
	case "SEARCH_WINDOW_SIZE":
		p.EFRuntime = list.Int(of, 1, EFRuntimeMax)
	case "EPSILON":
		p.Epsilon = list.Float(of, 0, math.MaxFloat32)
	case "COMPRESSION":
		word := list.Next(of)
		i := slices.IndexFunc(Compressions, func(c string) bool { return unicode15.EqualFold(c, word) })
		if i < 0 {
			panic(cmdargs.Bad(of, "Unknown argument"))
		}
		v.Compression = Compressions[i]
	case "TRAINING_THRESHOLD":
		v.TrainingThreshold = list.Int(of, trainingThresholdMin, math.MaxInt32)
	case "REDUCE":
		v.Reduce = list.Int(of, 1, math.MaxInt32)
	default:
		return false
	}
	return true
}

// finish refuses what Redis does, fills in its defaults, and shapes the graph.
func (v *Vamana) finish(p *vector.Params) {
	lean := strings.HasPrefix(v.Compression, "LeanVec")
	switch {
	case p.Type != vector.Float32 && p.Type != vector.Float16:
		panic(cmdargs.Error("Not supported data type is given. Expected: FLOAT16, FLOAT32"))
	case v.Compression == "" && v.TrainingThreshold != 0:
		panic(cmdargs.Error("TRAINING_THRESHOLD is irrelevant when compression was not requested"))
	case !lean && v.Reduce != 0:
		panic(cmdargs.Error("REDUCE is irrelevant when compression is not of type LeanVec"))
	}
	if v.Compression != "" && v.TrainingThreshold == 0 {
		v.TrainingThreshold = trainingThresholdDefault
	}
	if lean && v.Reduce == 0 {
		v.Reduce = p.Dim / 2
	}
	// A vector has 2*M links on the lowest layer, which stands for the single one of Vamana.
	p.HNSW, p.M = true, min(max(v.GraphMaxDegree/2, 2), MMax)
	p.EFConstruction = min(v.ConstructionWindowSize, EFConstructionMax)
}
