package syntax

// Expressions. The parser has already resolved names to locals, upvalues or globals.
type (
	ConstExpr  struct{ V any } // nil, a bool, a float64 or a string
	VarargExpr struct{}
	LocalExpr  struct{ V *LocalVar }
	UpvalExpr  struct {
		Index int
		Name  string
	}
	GlobalExpr struct {
		Name string
		Line int
	}
	IndexExpr struct {
		Obj, Key any
		Line     int
	}
	CallExpr struct {
		Fn   any
		Args []any
		Line int
	}
	MethodExpr struct {
		Obj  any
		Name string
		Args []any
		Line int
	}
	BinaryExpr struct {
		Op   string
		L, R any
		Line int
	}
	UnaryExpr struct {
		Op   string
		E    any
		Line int
	}
	LogicExpr struct {
		And  bool
		L, R any
	}
	ParenExpr struct{ E any } // truncates multiple values to one
	FuncExpr  struct{ F *FuncBody }
	TableExpr struct {
		Items []tableItem
		Line  int
	}
	tableItem struct{ Key, Val any } // key is nil for a positional item
)

// Statements.
type (
	LocalStmt struct {
		Vars  []*LocalVar
		Exprs []any
		Line  int
	}
	AssignStmt struct {
		Targets, Exprs []any
		Line           int
	}
	CallStmt  struct{ Call any }
	DoStmt    struct{ Body []any }
	WhileStmt struct {
		Cond any
		Body []any
		Line int
	}
	RepeatStmt struct {
		Body []any
		Cond any
	}
	IfStmt struct {
		Conds  []any
		Bodies [][]any // one more than conds where there is an else
		line   int
	}
	NumForStmt struct {
		V                 *LocalVar
		Init, Limit, Step any
		Body              []any
		Line              int
	}
	GenForStmt struct {
		Vars  []*LocalVar
		Exprs []any
		Body  []any
		Line  int
	}
	LocalFuncStmt struct {
		V    *LocalVar
		F    *FuncBody
		Line int
	}
	ReturnStmt struct {
		Exprs []any
		Line  int
	}
	BreakStmt struct{ Line int }
)

// LocalVar is a local variable. If a closure captures it, it lives in a cell.
type LocalVar struct {
	Name     string
	Captured bool
	Reg      int
}

// FuncBody is a parsed function.
type FuncBody struct {
	Params    []*LocalVar
	Vararg    bool
	Body      []any
	Upvals    []UpvalDesc
	Line, End int
	// Arg is the implicit variable arg, if ParseWithArg has declared one. It is nil at run time if UsesDots is set.
	Arg *LocalVar
	// UsesDots says that the body has the expression "...".
	UsesDots bool
	// MayNeedArg is set on a chunk in which the name arg occurs inside a function with the parameter "...".
	MayNeedArg bool
}

// UpvalDesc locates the cell that a new closure captures: a local or an upvalue of the enclosing function.
type UpvalDesc struct {
	Local *LocalVar // If nil, index refers to an upvalue of the enclosing function.
	Index int
}
