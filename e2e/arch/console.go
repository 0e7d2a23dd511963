package arch

func init() { allow("fabric") }
