/** Makes this process exit when its parent exits, or immediately if the parent has already exited. */
export function endWithParent(cleanUp: () => void = () => {}): void {
  const end = (): never => {
    cleanUp();
    process.exit();
  };
  process.on('disconnect', end);
  if (!process.connected) end();
}
