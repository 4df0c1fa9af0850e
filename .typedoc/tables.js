// A TypeDoc plugin that adds the markup with which `style.css` fits tables to narrow screens.
import { Application } from 'typedoc';

export function load(app) {
  app.on(Application.EVENT_BOOTSTRAP_END, () => {
    app.options.setValue('markdownItLoader', ({ core, renderer: { rules } }) => {
      rules.table_open = () => '<div class="table" tabindex="0"><table>';
      rules.table_close = () => '</table></div>';
      core.ruler.push('label-cells', labelCells);
    });
  });
}

/** Gives each cell the heading of its column. */
function labelCells({ tokens }) {
  const headings = [];
  let column = 0;
  for (const [index, token] of tokens.entries()) {
    if (token.type === 'tr_open') column = 0;
    if (token.type === 'th_open') headings[column++] = textOf(tokens[index + 1]);
    if (token.type === 'td_open') token.attrSet('data-heading', headings[column++]);
  }
}

function textOf({ children }) {
  return children.map(({ type, content }) => (type === 'html_inline' ? '' : content)).join('');
}
