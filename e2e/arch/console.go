package arch

func init() {
	allow("internal/console")
	allow("internal/rest", "internal/console")
}
