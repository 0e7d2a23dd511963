package main

type residencyCommands struct{}
