import { useRef, useState } from "preact/hooks";

/** Shows text with a button that copies it. */
export function Copy({ label, text }: { label: string; text: string }) {
  const code = useRef<HTMLElement>(null);
  const [result, setResult] = useState({ text: "", message: "" });
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setResult({ text, message: "Copied" }),
      () => {
        getSelection()?.selectAllChildren(code.current!);
        setResult({ text, message: "The browser refuses to copy. The text is selected." });
      },
    );
  return (
    <figure class="copy">
      <figcaption>
        {label}
        <span role="status">{result.text === text && result.message}</span>
        <button type="button" aria-label={`Copy ${label}`} onClick={() => void copy()}>Copy</button>
      </figcaption>
      <pre><code ref={code}>{text}</code></pre>
    </figure>
  );
}
