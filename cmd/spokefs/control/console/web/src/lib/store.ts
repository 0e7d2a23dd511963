import { useLayoutEffect, useState } from "preact/hooks";

/** A value outside the component tree. Components that call use() render again when it changes. */
export class Store<T> {
  private listeners = new Set<() => void>();

  constructor(public value: T) {}

  set(value: T) {
    this.value = value;
    this.listeners.forEach((listener) => listener());
  }

  use(): T {
    const [, rerender] = useState({});
    useLayoutEffect(() => {
      const listener = () => rerender({});
      this.listeners.add(listener);
      return () => void this.listeners.delete(listener);
    }, []);
    return this.value;
  }
}
